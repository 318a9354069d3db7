sources = files('hub_lookup.cc', 'hub_streams.cc', 'outbox.cc', 'outbox_aside.cc', 'outbox_delivery.cc',
  'outbox_lookup.cc', 'outbox_marks.cc', 'outbox_window.cc')
if not get_option('jetstream')
  sources = files('outbox_absent.cc')
endif
server_libs += static_library('pipit_leaf_outbox', sources, kwargs: for_size,
  dependencies: server_needs)
