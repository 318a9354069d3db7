sources = files('client_memory.cc', 'backpressure/conflation_queue.cc', 'delivery.cc', 'imports/delivery_borders.cc', 'domain_prefix.cc', 'endpoint.cc',
  'message_sender.cc', 'event_queue.cc', 'front_subjects.cc', 'backpressure/memory_guard.cc', 'reactor.cc', 'imports/reply_map.cc',
  'subscriptions.cc', 'backpressure/upload_queue.cc')
sources += files('backpressure/paused_publishers.cc', 'backpressure/pauses.cc', 'backpressure/slow_consumer.cc',
  'client_rights.cc', 'client_stats.cc', 'client_subscriptions.cc', 'served_subscriptions.cc')
server_cold += files('broker.cc', 'client_details.cc', 'client_lookup.cc', 'incidents.cc', 'log.cc',
  'reactor_snapshots.cc', 'served_subject.cc', 'settings.cc', 'stats.cc')
server_libs += static_library('pipit_broker', sources, kwargs: for_speed,
  dependencies: server_needs)
subdir('trace')
