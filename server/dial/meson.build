core_cold += files('dialer.cc', 'failed_addresses.cc', 'key_login.cc', 'secure_socket.cc', 'timed_socket.cc')
