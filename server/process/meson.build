# What only a process of its own needs: flags, signals, log files. It is not part of libpipit.
subdir('platform')
sources = files('cpu_count.cc', 'flags.cc', 'heap_watch.cc', 'log_file.cc', 'log_output.cc', 'ports_file.cc',
  'reload.cc', 'run.cc')
if get_option('jetstream')
  sources += files('check_store.cc', 'import_store.cc')
else
  sources += files('check_store_absent.cc', 'import_store_absent.cc')
endif
if get_option('jetstream') and get_option('mqtt').allowed()
  sources += files('backup_file.cc', 'export_backup.cc')
else
  sources += files('export_backup_absent.cc')
endif
process_lib = static_library('pipit_process', sources, kwargs: for_size,
  dependencies: [server_needs, sodium], link_with: [process_platform_libs, server_libs],
  build_by_default: not meson.is_subproject())
