sources = files('call_queue.cc', 'cancellable.cc', 'client.cc', 'client_home.cc', 'client_link.cc', 'client_link_queue.cc',
  'feed.cc', 'inproc_client.cc', 'inproc_clients.cc', 'inproc_commands.cc', 'inproc_slow.cc', 'last_purges.cc', 'message.cc',
  'pending_request.cc', 'remote_state.cc', 'unseen_messages.cc', 'wire_text.cc')
if get_option('jetstream')
  sources += files('consumption.cc', 'deliveries.cc')
endif
server_libs += static_library('pipit_client', sources, kwargs: for_speed_with_exceptions,
  dependencies: server_needs)
sources = files('jetstream_calls.cc', 'streams/jetstream.cc', 'key_value/key_value.cc', 'key_value/key_watch.cc')
if not get_option('jetstream')
  sources = files('streams/jetstream_absent.cc')
endif
sources += files('streams/job_queues.cc', 'streams/waiting_calls.cc')
server_libs += static_library('pipit_client_streams', sources, kwargs: for_size,
  dependencies: server_needs)
