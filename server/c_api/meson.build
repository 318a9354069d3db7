sources = files('c_api_client.cc', 'c_api_connect.cc', 'c_api_login.cc', 'c_api_server.cc', 'c_api_service.cc')
if get_option('jetstream')
  sources += files('c_api_key_value.cc', 'c_api_streams.cc')
else
  sources += files('c_api_streams_absent.cc')
endif
sources += files(get_option('jetstream') ? 'c_api_object_store.cc' : 'c_api_object_store_absent.cc')
sources += files('c_api_jobs.cc')
server_libs += static_library('pipit_c_api', sources, kwargs: for_size,
  dependencies: server_needs)
