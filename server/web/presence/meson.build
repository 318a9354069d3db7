sources = files('audience.cc', 'presence.cc', 'room_table.cc', 'roster.cc',
  'fronts/announcer.cc', 'fronts/presence_note.cc', 'fronts/remote_rooms.cc', 'fronts/shared_presence.cc')
server_libs += static_library('pipit_presence', sources, kwargs: for_size,
  dependencies: server_needs)
