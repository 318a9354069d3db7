client_fast += files('api_window.cc', 'js_api_client.cc')
client_cold += files('bucket_stream.cc', 'ordered_reader.cc', 'stream_records.cc')
