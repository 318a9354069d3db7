sources = files('counter.cc', 'fast_reply.cc', 'message_ttl.cc', 'pub_ack.cc', 'publish_headers.cc',
  'required_level.cc', 'stream_identity.cc')
jetstream_cold += files('advisory.cc', 'api_types.cc', 'consumer_advisory.cc')
jetstream_libs += static_library('pipit_jetstream_formats', sources, cpp_args: '-Wconversion', kwargs: for_speed,
  dependencies: jetstream_needs)
