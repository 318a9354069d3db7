js_cold += files('consumer_limits.cc', 'consumer_list.cc', 'consumer_setup.cc', 'pattern_set.cc',
  'purge_log.cc', 'refused_publishes.cc', 'stream_setup.cc')
