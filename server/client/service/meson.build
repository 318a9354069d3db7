client_cold += files('discovery.cc', 'service.cc', 'service_names.cc', 'service_state.cc')
