core_cold += files('failed_addresses.cc', 'host_port.cc', 'name_lookup.cc', 'secure_socket.cc', 'timed_socket.cc')
