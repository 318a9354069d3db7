sources = files('connection.cc', 'connection_alike.cc', 'connection_slow.cc', 'connection_verbs.cc', 'trace.cc')
server_libs += static_library('pipit_nats', sources, kwargs: for_speed,
  dependencies: server_needs)
