sources = files('broker.cc', 'client_lookup.cc', 'conflation_queue.cc', 'delivery.cc', 'delivery_borders.cc',
  'domain_prefix.cc', 'endpoint.cc', 'endpoint_sender.cc', 'event_queue.cc', 'incidents.cc', 'log.cc', 'memory_guard.cc',
  'paused_publishers.cc', 'reactor.cc', 'reactor_snapshots.cc', 'reply_map.cc', 'settings.cc', 'stats.cc',
  'endpoint_served.cc', 'served_subject.cc', 'subscriptions.cc', 'upload_queue.cc')
server_libs += static_library('pipit_broker', sources, kwargs: for_speed,
  dependencies: server_needs)
subdir('trace')
