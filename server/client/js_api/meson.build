sources = files('api_window.cc', 'js_api_client.cc')
server_cold += files('bucket_stream.cc', 'stream_reader.cc', 'stream_records.cc')
server_libs += static_library('pipit_js_client', sources, kwargs: for_speed,
  dependencies: server_needs)
