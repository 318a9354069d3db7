sources = files('dialer.cc', 'key_login.cc')
server_libs += static_library('pipit_dial', sources, kwargs: for_size,
  dependencies: server_needs)
