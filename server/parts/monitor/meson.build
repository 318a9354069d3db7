monitor_cold += files('part.cc')
