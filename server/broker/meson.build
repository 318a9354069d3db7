core_fast += files('backpressure/conflation_queue.cc', 'backpressure/memory_guard.cc',
  'backpressure/paused_publishers.cc', 'backpressure/pauses.cc', 'backpressure/slow_consumer.cc',
  'backpressure/upload_queue.cc', 'client_memory.cc', 'client_rights.cc', 'client_stats.cc', 'client_subscriptions.cc',
  'delivery.cc', 'domain_prefix.cc', 'endpoint.cc', 'event_queue.cc', 'front_subjects.cc',
  'imports/delivery_borders.cc', 'imports/reply_map.cc', 'message_sender.cc', 'reactor.cc', 'served_subscriptions.cc',
  'subscriptions.cc')
core_cold += files('api_destinations.cc')
# Some of these hold locks while they call the program.
core_root += files('broker.cc', 'client_details.cc', 'client_lookup.cc', 'clock_watch.cc', 'incidents.cc',
  'closed_connections.cc', 'lame_duck.cc',
  'log.cc', 'reactor_snapshots.cc', 'served_subject.cc', 'server_stamp.cc', 'settings.cc', 'stats.cc')
subdir('trace')
