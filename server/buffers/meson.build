sources = files('content_hash.cc', 'inbound.cc', 'inbox.cc', 'outbound.cc', 'outgoing.cc', 'shared_text.cc')
server_libs += static_library('pipit_buffers', sources, kwargs: for_speed,
  dependencies: server_needs)
