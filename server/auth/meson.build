sources = files('abuse_guard.cc', 'auth_worker.cc', 'authenticators.cc', 'login.cc', 'password_authenticator.cc',
  'program_authenticator.cc', 'proxy_authenticator.cc')
if sodium.found()
  sources += files('callout/callout.cc', 'callout/callout_authenticator.cc', 'callout/callout_client.cc',
    'jwt/account_claims.cc', 'jwt/activation.cc', 'jwt/admission.cc', 'jwt/claim_accounts.cc',
    'jwt/claims_requests.cc', 'jwt/claims_service.cc', 'jwt/jwt.cc', 'jwt/jwt_authenticator.cc',
    'jwt/key_logins.cc', 'jwt/nkey_authenticator.cc', 'jwt/operator_claims.cc', 'jwt/operator_mode.cc',
    'jwt/recent_refusals.cc', 'jwt/resolver.cc', 'jwt/url_resolver.cc', 'jwt/user_claims.cc')
else
  sources += files('jwt/operator_mode_absent.cc')
endif
if sodium.found() or tls_found
  sources += files('openid/claim_template.cc', 'openid/fetched_keys.cc', 'openid/key_file.cc',
    'openid/openid_authenticator.cc', 'openid/openid_token.cc', 'openid/token_claims.cc', 'openid/token_keys.cc')
else
  sources += files('openid/openid_absent.cc')
endif
server_libs += static_library('pipit_auth', sources, kwargs: for_size,
  dependencies: [server_needs, sodium])
