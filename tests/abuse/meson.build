# Clients of bad manners against the binary. Not under sanitizers: it weighs what the binary holds,
# and memory that malloc fills with a pattern is held, used or not.
test('abuse', python, args: [files('abuse_test.py'), pipit],
  env: python_env + {'MALLOC_PERTURB_': '0'},
  suite: 'abuse', protocol: 'tap', timeout: 180)
if openssl.found() and sodium.found() and get_option('websocket')
  test('storms of TLS clients', python, args: [files('storm_test.py'), pipit], env: python_env, suite: 'abuse',
    protocol: 'tap', timeout: 300)
endif
