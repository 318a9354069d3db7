sources = files('account_service.cc', 'client_events.cc', 'other_servers.cc', 'request_options.cc', 'server_stamp.cc',
  'server_subscriber.cc', 'system_account.cc', 'system_services.cc')
sources += files(sodium.found() ? 'claims_service.cc' : 'claims_service_absent.cc')
server_libs += static_library('pipit_system', sources, kwargs: for_size,
  dependencies: server_needs)
