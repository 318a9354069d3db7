sources = files('js_host.cc', 'message_run.cc')
if get_option('jetstream')
  sources += files('foreign_streams.cc', 'jetstream_accounts.cc', 'jetstream_setup.cc', 'outbox_stream.cc',
    'start_watch.cc', 'store_folder.cc')
else
  sources += files('jetstream_absent.cc')
endif
server_libs += static_library('pipit_jetstream_host', sources, kwargs: for_speed,
  dependencies: server_needs)
