js_requests += files('admission.cc', 'api.cc', 'api_backups.cc', 'api_consumers.cc', 'api_messages.cc', 'api_replay.cc',
  'api_streams.cc', 'backup_api.cc', 'bounded_users.cc', 'catalogue.cc', 'catalogue_restore.cc', 'commit_wait.cc',
  'consumer_api.cc', 'consumer_survey.cc', 'letter_choice.cc', 'quick_info.cc', 'requester.cc', 'stream_report.cc',
  'subject_page.cc', 'worker.cc', 'active_requests.cc', 'awaited.cc', 'pending_changes.cc')
