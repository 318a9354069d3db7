parts_fast += files('answer.cc', 'event_format.cc', 'event_stream.cc', 'event_texts.cc', 'http_connection.cc',
  'request_body.cc', 'request_login.cc', 'stream_feed.cc')
web_cold += files('http_api.cc', 'http_text.cc', 'lingering_close.cc', 'login_tokens.cc', 'part.cc', 'remote_stream.cc',
  'request.cc', 'static_files/content_hashes.cc', 'static_files/file_answer.cc', 'static_files/file_download.cc',
  'static_files/private_files.cc', 'stream_polls.cc')
