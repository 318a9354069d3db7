sources = files('remote_client.cc', 'remote_messages.cc', 'server_connection.cc')
server_libs += static_library('pipit_client_remote', sources, kwargs: for_speed_with_exceptions,
  dependencies: server_needs)
sources = files('client_login.cc', 'connect.cc', 'reconnector.cc', 'server_pool.cc')
server_libs += static_library('pipit_client_connect', sources, kwargs: for_size,
  dependencies: server_needs)
