core_cold += files('config_encoding.cc', 'control_groups.cc', 'process_usage.cc', 'read_file.cc',
  'system_time_zone.cc')
