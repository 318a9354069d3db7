core_cold += files('delivery_trace.cc', 'message_trace.cc', 'publish_tracer.cc', 'service_latency.cc',
  'trace_request.cc')
