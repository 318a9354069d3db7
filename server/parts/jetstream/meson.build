jetstream_host_cold += files('ack_rules.cc', 'part.cc', 'takeover.cc')
