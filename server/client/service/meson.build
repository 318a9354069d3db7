sources = files('discovery.cc', 'service.cc', 'service_names.cc', 'service_state.cc')
server_libs += static_library('pipit_service', sources, kwargs: for_size,
  dependencies: server_needs)
