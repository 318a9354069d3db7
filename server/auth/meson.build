core_cold += files('abuse_guard.cc', 'auth_worker.cc', 'authenticators.cc', 'history_allowance.cc', 'login.cc',
  'logins.cc', 'mqtt_login_authenticator.cc', 'password_authenticator.cc', 'permit_checks.cc',
  'program_authenticator.cc', 'proxy_authenticator.cc')
tokens_cold += files('token_authenticators.cc')
if checks_nkeys
  tokens_cold += files('callout/callout.cc', 'callout/callout_authenticator.cc', 'callout/callout_client.cc',
    'jwt/account_faults.cc', 'jwt/claim_accounts.cc', 'jwt/claims_requests.cc', 'jwt/hub_accounts.cc',
    'jwt/jwt_authenticator.cc', 'jwt/nkey_authenticator.cc', 'jwt/operator_mode.cc', 'jwt/operator_options.cc',
    'jwt/recent_refusals.cc', 'jwt/resolver.cc', 'jwt/url_resolver.cc', 'jwt/user_terms.cc')
endif
if checks_tokens
  tokens_cold += files('openid/fetched_keys.cc', 'openid/openid_authenticator.cc', 'openid/openid_options.cc')
endif
