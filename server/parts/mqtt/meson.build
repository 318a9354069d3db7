mqtt_fast += files('across_links.cc', 'device.cc', 'granted_filters.cc', 'message_headers.cc', 'message_order.cc',
  'mqtt_connection.cc', 'mqtt_connection_deliver.cc', 'mqtt_connection_publish.cc', 'mqtt_connection_subscribe.cc',
  'pending_writes.cc', 'qos2_publishes.cc', 'queues/memory_queues.cc', 'queues/queue_order.cc',
  'queues/queue_patterns.cc', 'queues/queues.cc', 'queues/session_queue.cc', 'records.cc', 'retained/retained.cc',
  'send_window.cc', 'senders.cc', 'session_copier.cc')
mqtt_cold += files('mqtt_connection_login.cc', 'mqtt_connection_retained.cc', 'part.cc',
  'retained/retained_listener.cc', 'service.cc', 'session_reports.cc', 'noted_copies.cc', 'stream_copy.cc', 'sessions/filters.cc',
  'sessions/load.cc', 'sessions/nats_records.cc', 'sessions/nats_streams.cc', 'sessions/open_session.cc',
  'sessions/open_session_releases.cc', 'sessions/session.cc', 'sessions/session_maintenance.cc',
  'sessions/session_record.cc', 'sessions/sessions.cc', 'sessions/wills.cc', 'shared_subscriptions.cc',
  'sessions/account_storage.cc', 'sessions/old_progress.cc', 'sessions/permission_updates.cc',
  'sessions/session_permissions.cc', 'sessions/storage_move.cc', 'sessions/stored_wills.cc', 'stream_queries.cc', 'suspended_filters.cc',
  'pending_copies.cc')
mqtt_cold += files('peers/retained_edge.cc', 'peers/retained_exchange.cc', 'peers/retained_frames.cc', 'peers/retained_hub.cc',
  'retained/retained_log.cc', 'retained/retained_version.cc', 'retained/stored_changes.cc')
mqtt_cold += files('session_requests.cc', 'sessions/end_request.cc', 'sessions/session_ending.cc')
if has_part['jetstream']
  mqtt_cold += files('sessions/queue_sizes.cc')
endif
mqtt_cold += files('dropped_publishes.cc', 'imported_copies.cc', 'orphaned_shares.cc', 'sessions/claimant.cc')
mqtt_cold += files('peers/filter_announcer.cc', 'peers/live_ids.cc', 'peers/live_marks.cc', 'peers/peer_filters.cc',
  'peers/peer_queues.cc', 'peers/peers.cc', 'peers/queue_frames.cc', 'peers/queue_reader.cc', 'peers/queue_receiver.cc', 'peers/queue_sender.cc',
  'peers/queue_transfer.cc', 'peers/wanted_filters.cc')
