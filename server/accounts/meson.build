sources = files('abuse_address.cc', 'access.cc', 'auth.cc', 'import.cc', 'mapping.cc', 'permission_cache.cc',
  'permission_set.cc', 'response_permissions.cc', 'bounded_requests.cc', 'sender_settings.cc', 'way_in.cc')
server_cold += files('account.cc', 'certificate_names.cc', 'certificate_users.cc', 'import_rules.cc',
  'password_hash.cc', 'permission_sets.cc', 'permission_template.cc', 'permits.cc', 'user_identity.cc', 'users.cc')
server_cold += files('subject_text.cc', 'topic_rules.cc')
server_libs += static_library('pipit_accounts', sources, kwargs: for_speed,
  dependencies: [server_needs, libcrypt, libmd])
