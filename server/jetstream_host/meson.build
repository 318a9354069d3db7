sources = files('js_host.cc', 'message_run.cc')
server_libs += static_library('pipit_jetstream_host', sources, kwargs: for_speed,
  dependencies: server_needs)
subdir('setup')
