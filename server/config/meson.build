sources = files('config.cc', 'config_abuse.cc', 'config_accounts.cc', 'config_authorization.cc',
  'config_bans.cc', 'config_callout.cc', 'config_cluster.cc', 'config_digest.cc', 'config_domains.cc', 'config_leafnodes.cc', 'config_listeners.cc',
  'config_memory.cc', 'config_mqtt.cc', 'config_origins.cc', 'config_parser.cc', 'config_passwords.cc', 'config_proxies.cc',
  'config_reader.cc', 'config_senders.cc', 'config_slow_consumer.cc', 'config_tls.cc', 'config_value.cc', 'leaf_compression.cc', 'leaf_url.cc', 'left_out.cc',
  'config_advice.cc', 'config_mqtt_login.cc',
  'config_fronts.cc', 'config_history.cc', 'config_presence.cc', 'own_routes.cc', 'reload_check.cc', 'version.cc')
if get_option('jetstream')
  sources += files('config_jetstream.cc')
else
  sources += files('config_jetstream_absent.cc')
endif
if sodium.found()
  sources += files('config_operator.cc')
else
  sources += files('config_operator_absent.cc')
endif
if sodium.found() or tls_found
  sources += files('config_openid.cc')
else
  sources += files('config_openid_absent.cc')
endif
server_libs += static_library('pipit_config', sources, kwargs: for_size,
  dependencies: server_needs)
