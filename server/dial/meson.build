core_cold += files('dialer.cc', 'key_login.cc')
