if sodium.found() or tls_found
  sources = files('openid/claim_template.cc', 'openid/key_file.cc', 'openid/openid_token.cc', 'openid/token_claims.cc',
    'openid/token_keys.cc', 'openid/presence_data.cc')
  if sodium.found()
    sources += files('account_claims.cc', 'activation.cc', 'jwt.cc', 'operator_claims.cc', 'user_claims.cc')
  endif
  server_libs += static_library('pipit_tokens', sources, kwargs: for_size,
    dependencies: server_needs)
endif
