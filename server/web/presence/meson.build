sources = files('presence.cc', 'room_table.cc', 'roster.cc')
server_libs += static_library('pipit_presence', sources, kwargs: for_size,
  dependencies: server_needs)
