client_tools += files('discovery.cc', 'service.cc', 'service_names.cc', 'service_state.cc')
