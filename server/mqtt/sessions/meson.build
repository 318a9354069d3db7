mqtt_cold += files('catch_up.cc', 'filters.cc', 'load.cc', 'nats_records.cc', 'nats_streams.cc', 'open_session.cc',
  'open_session_releases.cc', 'session.cc', 'session_maintenance.cc', 'session_record.cc', 'sessions.cc', 'wills.cc')
if has_part['jetstream']
  mqtt_cold += files('queue_sizes.cc')
endif
