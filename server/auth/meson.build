sources = files('abuse_guard.cc', 'auth_worker.cc', 'authenticators.cc', 'history_allowance.cc', 'login.cc',
  'logins.cc', 'mqtt_login_authenticator.cc', 'password_authenticator.cc', 'permit_checks.cc',
  'program_authenticator.cc', 'proxy_authenticator.cc')
if sodium.found()
  sources += files('callout/callout.cc', 'callout/callout_authenticator.cc', 'callout/callout_client.cc',
    'jwt/account_faults.cc', 'jwt/claim_accounts.cc', 'jwt/claims_requests.cc', 'jwt/hub_accounts.cc', 'jwt/jwt_authenticator.cc',
    'jwt/key_logins.cc', 'jwt/nkey_authenticator.cc', 'jwt/operator_mode.cc', 'jwt/recent_refusals.cc',
    'jwt/resolver.cc', 'jwt/url_resolver.cc', 'jwt/user_terms.cc')
else
  sources += files('jwt/operator_mode_absent.cc')
endif
if sodium.found() or tls_found
  sources += files('openid/fetched_keys.cc', 'openid/openid_authenticator.cc')
else
  sources += files('openid/openid_absent.cc')
endif
server_libs += static_library('pipit_auth', sources, kwargs: for_size,
  dependencies: [server_needs, sodium])
