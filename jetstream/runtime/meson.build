sources = files('worker_pool.cc')
jetstream_libs += static_library('pipit_jetstream_runtime', sources, cpp_args: '-Wconversion', kwargs: for_size,
  dependencies: jetstream_needs)
