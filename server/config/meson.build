config_sources += files('certificate_expiry.cc', 'config.cc', 'config_abuse.cc', 'config_accounts.cc', 'config_advice.cc',
  'config_authorization.cc', 'config_bans.cc', 'config_callout.cc', 'config_cluster.cc', 'config_digest.cc',
  'config_domains.cc', 'config_fronts.cc', 'config_history.cc', 'config_jetstream.cc', 'config_leafnodes.cc',
  'config_listeners.cc', 'config_memory.cc', 'config_mqtt.cc', 'config_mqtt_login.cc', 'config_openid.cc',
  'config_operator.cc', 'config_origins.cc', 'config_parser.cc', 'config_passwords.cc', 'config_presence.cc',
  'config_proxies.cc', 'config_reader.cc', 'config_senders.cc', 'config_slow_consumer.cc', 'config_tls.cc',
  'config_value.cc', 'leaf_compression.cc', 'leaf_url.cc', 'left_out.cc', 'login_keys_reader.cc', 'own_routes.cc', 'reload_check.cc',
  'config_paths.cc', 'last_login.cc', 'repeated_keys.cc', 'version.cc')
