if has_part['jetstream']
  jetstream_host_cold += files('jetstream.cc', 'takeover.cc')
endif
if has_part['mqtt']
  mqtt_cold += files('mqtt.cc')
endif
foreach part : ['history', 'presence', 'http', 'fronts']
  web_cold += has_part[part] ? files(part + '.cc') : []
endforeach
foreach part : ['outbox', 'leaf']
  leaf_cold += has_part[part] ? files(part + '.cc') : []
endforeach
if has_part['monitor']
  monitor_cold += files('monitor.cc')
endif
tokens_cold += files('tokens.cc')
