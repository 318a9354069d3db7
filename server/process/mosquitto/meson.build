# `pipit import mosquitto.conf`.
sources = files('acl_file.cc', 'import_mosquitto.cc', 'imported_logins.cc', 'mosquitto_config.cc', 'source_files.cc')
mosquitto_lib = static_library('pipit_mosquitto', sources, kwargs: for_size, dependencies: server_needs,
  link_with: server_libs, build_by_default: not meson.is_subproject())
