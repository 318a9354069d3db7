sources = files('host_port.cc', 'name_lookup.cc', 'secure_socket.cc', 'timed_socket.cc')
if sodium.found() or tls_found
  sources += files('web_address.cc', 'web_client.cc', 'web_fetcher.cc')
endif
server_libs += static_library('pipit_https', sources, kwargs: for_size,
  dependencies: server_needs)
