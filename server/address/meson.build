core_cold += files('host_port.cc', 'name_lookup.cc')
