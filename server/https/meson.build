core_cold += files('host_port.cc', 'name_lookup.cc', 'secure_socket.cc', 'timed_socket.cc')
