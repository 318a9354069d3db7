sources = files('config_encoding.cc', 'read_file.cc', 'system_time_zone.cc')
server_libs += static_library('pipit_files', sources, kwargs: for_size,
  dependencies: server_needs)
