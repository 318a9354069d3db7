monitor_cold += files('account_service.cc', 'client_events.cc', 'other_servers.cc', 'request_options.cc',
  'server_subscriber.cc', 'system_account.cc', 'system_services.cc')
