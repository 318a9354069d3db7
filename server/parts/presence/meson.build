web_cold += files('audience.cc', 'part.cc', 'presence.cc', 'room_table.cc', 'roster.cc')
