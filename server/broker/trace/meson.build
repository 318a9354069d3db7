sources = files('delivery_trace.cc', 'message_trace.cc', 'publish_tracer.cc', 'service_latency.cc',
  'trace_request.cc')
server_libs += static_library('pipit_broker_trace', sources, kwargs: for_size,
  dependencies: server_needs)
