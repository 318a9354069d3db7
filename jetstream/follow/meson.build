sources = files('follower.cc', 'follower_remote.cc', 'followers.cc', 'mirror.cc', 'origin.cc', 'remote_origin.cc',
  'remote_wire.cc', 'source.cc', 'source_notes.cc', 'earlier_copies.cc', 'inherited_consumer.cc')
jetstream_libs += static_library('pipit_jetstream_follow', sources, cpp_args: '-Wconversion', kwargs: for_size,
  dependencies: jetstream_needs)
