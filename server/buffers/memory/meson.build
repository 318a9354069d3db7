sources = files('ledger.cc')
server_libs += static_library('pipit_memory', sources, kwargs: for_size,
  dependencies: server_needs)
