sources = files('ban_bucket.cc', 'ban_reader.cc', 'ban_upkeep.cc', 'front_bans.cc')
server_libs += static_library('pipit_front_bans', sources, kwargs: for_size,
  dependencies: server_needs)
