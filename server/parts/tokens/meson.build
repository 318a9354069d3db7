tokens_cold += files('part.cc', 'token_authenticators.cc')
if checks_nkeys
  tokens_cold += files('callout/callout.cc', 'callout/callout_authenticator.cc', 'callout/callout_client.cc',
    'claims_service.cc', 'jwt/account_claims.cc', 'jwt/account_faults.cc', 'jwt/activation.cc', 'jwt/claim_accounts.cc',
    'jwt/claims_requests.cc', 'jwt/deletion.cc', 'jwt/hub_accounts.cc', 'jwt/jwt_authenticator.cc', 'jwt/nkey_authenticator.cc',
    'jwt/operator_mode.cc', 'jwt/operator_options.cc', 'jwt/operator_validity.cc', 'jwt/recent_refusals.cc',
    'jwt/resolver.cc', 'jwt/url_resolver.cc', 'jwt/user_claims.cc', 'jwt/user_terms.cc')
endif
if checks_tokens
  tokens_cold += files('https/web_address.cc', 'https/web_client.cc', 'https/web_fetcher.cc',
    'openid/claim_template.cc', 'openid/fetched_keys.cc', 'openid/key_file.cc', 'openid/openid_authenticator.cc',
    'openid/openid_options.cc', 'openid/openid_token.cc', 'openid/presence_data.cc', 'openid/token_claims.cc',
    'openid/token_keys.cc', 'openid/withdrawn_keys.cc')
endif
