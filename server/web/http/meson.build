if has_part['http']
  parts_fast += files('answer.cc', 'event_format.cc', 'event_stream.cc', 'event_texts.cc', 'http_connection.cc',
    'request_body.cc', 'request_login.cc', 'stream_feed.cc')
  web_cold += files('http_api.cc', 'lingering_close.cc', 'login_tokens.cc', 'remote_stream.cc', 'request.cc',
    'stream_polls.cc')
endif
