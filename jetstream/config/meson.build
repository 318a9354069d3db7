js_cold += files('consumer_config.cc', 'consumer_config_check.cc', 'consumer_config_json.cc', 'damage_log.cc',
  'internal_streams.cc', 'job_keys.cc', 'standing_streams.cc', 'stored_streams.cc', 'stream_config.cc', 'stream_config_check.cc',
  'stream_config_json.cc', 'stream_origin_check.cc')
