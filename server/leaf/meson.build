sources = files('interest_table.cc', 'interest_updates.cc', 'leaf_backlog.cc', 'leaf_forward.cc', 'leaf_link.cc',
  'leaf_rules.cc', 'leaf_send.cc', 'link_throttle.cc', 'request_info.cc')
if get_option('jetstream')
  sources += files('compressed_stream.cc')
endif
server_cold += files('account_interest.cc', 'inbound_leaf_link.cc', 'leaf_address.cc', 'leaf_directory.cc')
server_libs += static_library('pipit_leaf', sources, kwargs: for_speed,
  dependencies: server_needs)
subdir('outbox')
subdir('remotes')
