sources = files('direct_answer.cc', 'direct_read.cc', 'direct_request.cc', 'message_lookup.cc',
  'range_search.cc')
jetstream_cold += files('history_read.cc')
jetstream_libs += static_library('pipit_jetstream_read', sources, cpp_args: '-Wconversion', kwargs: for_speed,
  dependencies: jetstream_needs)
