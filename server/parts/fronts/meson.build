web_cold += files('bans/ban_bucket.cc', 'bans/ban_reader.cc', 'bans/ban_upkeep.cc', 'bans/front_bans.cc', 'front.cc',
  'front_list.cc', 'fronts.cc', 'history/copy_audit.cc', 'history/copy_store.cc', 'history/history_copies.cc',
  'history/origin_info.cc', 'history/origin_scan.cc', 'history/stream_copy.cc', 'history/subject_queries.cc', 'part.cc',
  'presence/announcer.cc', 'presence/presence_note.cc', 'presence/remote_rooms.cc', 'presence/shared_presence.cc')
