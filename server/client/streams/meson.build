sources = files('jetstream.cc', 'key_value.cc', 'key_watch.cc')
if not get_option('jetstream')
  sources = files('jetstream_absent.cc')
endif
sources += files('waiting_calls.cc')
server_libs += static_library('pipit_client_streams', sources, kwargs: for_size,
  dependencies: server_needs)
