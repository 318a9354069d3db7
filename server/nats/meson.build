sources = files('connection.cc', 'connection_verbs.cc') + socket_client_sources
server_libs += static_library('pipit_nats', sources, kwargs: for_speed,
  dependencies: server_needs)
