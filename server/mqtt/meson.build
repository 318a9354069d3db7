if has_part['mqtt']
  mqtt_fast += files('across_links.cc', 'device.cc', 'granted_filters.cc', 'message_headers.cc', 'message_order.cc',
    'mqtt_connection.cc', 'mqtt_connection_deliver.cc', 'mqtt_connection_publish.cc', 'mqtt_connection_subscribe.cc',
    'pending_writes.cc', 'qos2_publishes.cc', 'queues/memory_queues.cc', 'queues/queue_order.cc',
    'queues/queue_patterns.cc', 'queues/queues.cc', 'queues/session_queue.cc', 'records.cc', 'retained/retained.cc',
    'send_window.cc', 'senders.cc', 'session_copier.cc')
  mqtt_cold += files('mqtt_connection_login.cc', 'mqtt_connection_retained.cc', 'retained/retained_listener.cc',
    'service.cc', 'session_reports.cc', 'shared_subscriptions.cc', 'stream_queries.cc')
  subdir('sessions')
endif
