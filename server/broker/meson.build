sources = files('client_memory.cc', 'backpressure/conflation_queue.cc', 'delivery.cc', 'imports/delivery_borders.cc', 'domain_prefix.cc', 'endpoint.cc',
  'endpoint_sender.cc', 'event_queue.cc', 'backpressure/memory_guard.cc', 'reactor.cc', 'imports/reply_map.cc',
  'subscriptions.cc', 'backpressure/upload_queue.cc')
sources += files('backpressure/paused_publishers.cc', 'backpressure/pauses.cc')
server_cold += files('broker.cc', 'client_lookup.cc', 'endpoint_served.cc', 'incidents.cc', 'log.cc',
  'reactor_snapshots.cc', 'served_subject.cc', 'settings.cc', 'stats.cc')
server_libs += static_library('pipit_broker', sources, kwargs: for_speed,
  dependencies: server_needs)
subdir('trace')
