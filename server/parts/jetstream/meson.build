jetstream_host_cold += files('part.cc', 'takeover.cc')
