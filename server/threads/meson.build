sources = files('doorbell.cc', 'mailbox.cc', 'task_thread.cc')
server_libs += static_library('pipit_threads', sources, kwargs: for_speed,
  dependencies: server_needs)
