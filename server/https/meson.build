core_cold += files('host_port.cc', 'name_lookup.cc', 'secure_socket.cc', 'timed_socket.cc')
if checks_tokens
  tokens_cold += files('web_address.cc', 'web_client.cc', 'web_fetcher.cc')
endif
