# The reader of configurations decodes an operator's JWT.
config_sources += files('jwt.cc', 'operator_claims.cc')
if checks_tokens
  tokens_cold += files('openid/claim_template.cc', 'openid/key_file.cc', 'openid/openid_token.cc',
    'openid/presence_data.cc', 'openid/token_claims.cc', 'openid/token_keys.cc')
endif
if checks_nkeys
  tokens_cold += files('account_claims.cc', 'activation.cc', 'user_claims.cc')
endif
