sources = files('abuse_address.cc', 'access.cc', 'account.cc', 'auth.cc', 'certificate_names.cc',
  'certificate_users.cc', 'import.cc', 'import_rules.cc', 'mapping.cc', 'password_hash.cc', 'permission_cache.cc',
  'permission_set.cc', 'permission_sets.cc', 'permission_template.cc', 'response_permissions.cc',
  'bounded_requests.cc', 'sender_settings.cc', 'user_identity.cc', 'users.cc', 'way_in.cc')
server_libs += static_library('pipit_accounts', sources, kwargs: for_speed,
  dependencies: [server_needs, libcrypt, libmd])
