core_cold += files('config_encoding.cc', 'read_file.cc', 'system_time_zone.cc')
