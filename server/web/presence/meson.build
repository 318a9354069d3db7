if has_part['presence']
  web_cold += files('audience.cc', 'presence.cc', 'room_table.cc', 'roster.cc')
endif
if has_part['fronts']
  web_cold += files('fronts/announcer.cc', 'fronts/presence_note.cc', 'fronts/remote_rooms.cc',
    'fronts/shared_presence.cc')
endif
