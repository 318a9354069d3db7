sources = files('configured_streams.cc', 'declared_streams.cc', 'jetstream_accounts.cc',
  'jetstream_setup.cc', 'outbox_stream.cc', 'start_watch.cc', 'store_folder.cc', 'unreachable_streams.cc')
if not get_option('jetstream')
  sources = files('jetstream_absent.cc')
endif
server_libs += static_library('pipit_jetstream_host_setup', sources, kwargs: for_size,
  dependencies: server_needs)
