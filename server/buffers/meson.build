core_fast += files('content_hash.cc', 'inbound.cc', 'inbox.cc', 'outbound.cc', 'outgoing.cc', 'shared_text.cc')
