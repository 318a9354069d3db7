sources = files('ban.cc', 'ban_request.cc', 'ban_table.cc', 'bans.cc')
server_libs += static_library('pipit_bans', sources, kwargs: for_size,
  dependencies: server_needs)
