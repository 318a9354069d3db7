sources = files('answer.cc', 'event_format.cc', 'event_texts.cc', 'session.cc', 'session_body.cc', 'session_events.cc',
  'stream_feed.cc')
server_cold += files('file_answer.cc', 'lingering_close.cc', 'login_tokens.cc', 'private_files.cc', 'request.cc',
  'session_files.cc', 'session_remote.cc', 'stream_polls.cc')
server_libs += static_library('pipit_http', sources, kwargs: for_speed,
  dependencies: server_needs)
