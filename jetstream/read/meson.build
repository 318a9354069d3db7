sources = files('direct_answer.cc', 'direct_read.cc', 'direct_request.cc', 'history_read.cc',
  'message_lookup.cc')
jetstream_libs += static_library('pipit_jetstream_read', sources, cpp_args: '-Wconversion', kwargs: for_speed,
  dependencies: jetstream_needs)
