# The reader of configurations decodes an operator's JWT.
config_sources += files('jwt.cc', 'operator_claims.cc')
