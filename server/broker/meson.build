sources = files('broker.cc', 'client_lookup.cc', 'conflation_queue.cc', 'delivery.cc', 'delivery_borders.cc',
  'delivery_trace.cc', 'domain_prefix.cc', 'endpoint.cc', 'endpoint_trace.cc', 'event_queue.cc', 'incidents.cc',
  'log.cc', 'message_trace.cc', 'reactor.cc', 'reactor_snapshots.cc', 'reply_map.cc', 'service_latency.cc',
  'settings.cc', 'stats.cc', 'subscriptions.cc', 'trace_request.cc')
server_libs += static_library('pipit_broker', sources, kwargs: for_speed,
  dependencies: server_needs)
