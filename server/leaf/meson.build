sources = files('account_interest.cc', 'hub_dialer.cc', 'hub_login.cc', 'hub_remote.cc', 'hub_remotes.cc',
  'inbound_leaf_link.cc', 'interest_table.cc', 'interest_updates.cc', 'leaf_address.cc', 'leaf_directory.cc',
  'leaf_forward.cc', 'leaf_link.cc', 'leaf_rules.cc', 'leaf_send.cc', 'outbound_leaf_link.cc', 'request_info.cc')
if get_option('jetstream')
  sources += files('compressed_stream.cc')
  sources += files('hub_lookup.cc', 'hub_streams.cc', 'outbox.cc', 'outbox_aside.cc', 'outbox_delivery.cc',
    'outbox_lookup.cc', 'outbox_marks.cc', 'outbox_window.cc')
else
  sources += files('outbox_absent.cc')
endif
server_libs += static_library('pipit_leaf', sources, kwargs: for_speed,
  dependencies: server_needs)
