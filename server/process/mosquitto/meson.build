# `pipit import mosquitto.conf`.
process_sources += files('acl_file.cc', 'import_mosquitto.cc', 'imported_logins.cc', 'mosquitto_config.cc',
  'left_out_options.cc', 'plugins.cc', 'source_files.cc')
