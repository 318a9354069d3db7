sources = files('doorbell.cc', 'mailbox.cc')
server_libs += static_library('pipit_threads', sources, kwargs: for_speed,
  dependencies: server_needs)
