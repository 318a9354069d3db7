# Users with random permissions, against the threat model.
if get_option('websocket') and get_option('mqtt').allowed() and tls_found and sodium.found() and libcrypt.found()
  test('confinement', python, args: [files('confinement_test.py'), pipit, admission_host], env: python_env,
    suite: 'confinement', protocol: 'tap', timeout: 400)
endif
