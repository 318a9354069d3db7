if tls_found and sodium.found() and get_option('jetstream') and get_option('websocket') and get_option('mqtt').allowed() and zlib.found()
  test('every_field', python, args: [files('every_field_test.py'), pipit], env: python_env, suite: 'process',
    protocol: 'tap', timeout: 300)
  test('random changes of accounts', python, args: [files('random_changes_test.py'), pipit], env: python_env,
    suite: 'process', protocol: 'tap', timeout: 300)
  test('reload of the format of acknowledgements', python, args: [files('ack_format_test.py'), pipit], env: python_env,
    suite: 'process', protocol: 'tap', timeout: 180)
  test('changes of accounts', python, args: [files('accounts_test.py'), pipit], env: python_env, suite: 'genuine',
    protocol: 'tap', timeout: 180)
endif
