core_root += files('config_encoding.cc')  # needs exceptions
core_cold += files('control_groups.cc', 'process_usage.cc', 'read_file.cc',
  'system_time_zone.cc')
