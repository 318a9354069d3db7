# What the manual names exists, and its commands, configurations and programs run as they stand there.
test('manual', python, args: [files('manual_test.py'), pipit], env: python_env, suite: ['fast', 'quick'], protocol: 'tap',
  timeout: 60)
if not sanitized
  foreach name, file : {'keys in the manual': 'keys_test.py', 'tables in the manual': 'tables_test.py'}
    test(name, python, args: [files(file), pipit], env: python_env, suite: ['fast', 'quick'], protocol: 'tap', timeout: 60)
  endforeach
  test('manual for operators', python, args: [files('operating_test.py'), pipit], env: python_env, suite: 'genuine',
    protocol: 'tap', timeout: 120)
  test('manual for devices', python, args: [files('mqtt_test.py'), pipit], env: python_env, suite: 'genuine',
    protocol: 'tap', timeout: 120)
  test('examples let no stranger in', python, args: [files('exposure_test.py'), pipit], env: python_env, suite: 'genuine',
    protocol: 'tap', timeout: 120)
  if node.found()
    test('the guide', python, args: [files('guide_test.py'), pipit, examples['mail_service']], env: python_env,
      suite: 'interop', protocol: 'tap', timeout: 120)
    test('manual for more than one machine', python, args: [files('fronts_test.py'), pipit], env: python_env,
      suite: 'genuine', protocol: 'tap', timeout: 200)
    foreach name, file : {'manual for browsers': 'manual', 'the example chat': 'chat'}
      test(name, python, suite: ['interop', 'jetstream'], protocol: 'tap', timeout: 200, env: python_env,
        args: [files('sandbox.py'), pipit, 'env', 'PIPIT_SERVER=/usr/bin/pipit', node.full_path(),
               '--test-reporter=tap', files('../interop/' + file + '.test.mjs')])
    endforeach
  endif
endif
