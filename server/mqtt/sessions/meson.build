sources = files('catch_up.cc', 'filters.cc', 'load.cc', 'nats_records.cc', 'nats_streams.cc',
  'open_session.cc', 'open_session_releases.cc',
  'session.cc', 'session_maintenance.cc', 'session_record.cc', 'sessions.cc', 'wills.cc')
if get_option('jetstream')
  sources += files('queue_sizes.cc')
endif
server_libs += static_library('pipit_mqtt_sessions', sources, kwargs: for_size,
  dependencies: server_needs)
