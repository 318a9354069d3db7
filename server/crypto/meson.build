sources = files('identity.cc', 'nkey.cc')
server_libs += static_library('pipit_crypto', sources, kwargs: for_speed,
  dependencies: [server_needs, sodium])
