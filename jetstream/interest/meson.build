sources = files('interest.cc')
jetstream_libs += static_library('pipit_jetstream_interest', sources, cpp_args: '-Wconversion', kwargs: for_speed,
  dependencies: jetstream_needs)
