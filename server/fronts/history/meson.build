sources = files('copy_config.cc', 'copy_store.cc', 'deletion_scan.cc', 'history_copies.cc', 'origin_info.cc',
  'stream_copy.cc')
if not get_option('jetstream')
  sources = files('history_copies_absent.cc')
endif
server_libs += static_library('pipit_fronts_history', sources, kwargs: for_size,
  dependencies: server_needs)
