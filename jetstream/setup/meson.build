sources = files('consumer_limits.cc', 'consumer_list.cc', 'consumer_setup.cc', 'pattern_set.cc', 'refused_publishes.cc')
jetstream_libs += static_library('pipit_jetstream_setup', sources, cpp_args: '-Wconversion', kwargs: for_size,
  dependencies: jetstream_needs)
