# A broker with short minutes: what has to last for five of them takes two seconds.
if not sanitized
  short_minutes = executable('pipit_short_minutes', 'short_minute.cc', long_limits,
    include_directories: build_root, dependencies: server, override_options: light)
  test('reasons of health', python, args: [files('health_test.py'), short_minutes], env: python_env,
    suite: 'process', protocol: 'tap', timeout: 120)
  test('health while messages expire', python, args: [files('expiry_test.py'), short_minutes], env: python_env,
    suite: 'process', protocol: 'tap', timeout: 120)
endif
test('overview of monitoring', python, args: [files('overview_test.py'), pipit], env: python_env,
  suite: 'process', protocol: 'tap', timeout: 120)
test('long lists of monitoring', python, args: [files('long_lists_test.py'), pipit], env: python_env,
  suite: ['process', 'threads'], protocol: 'tap', timeout: 120)
if get_option('mqtt').allowed()
  test('monitoring of an edge', python, args: [files('edge_test.py'), pipit], env: python_env,
    suite: 'process', protocol: 'tap', timeout: 120)
endif
if not sanitized
  faults = shared_module('faults', 'faults.c', name_prefix: '', override_options: ['c_std=gnu2x', 'optimization=0'])
  test('hangs and crashes', python, args: [files('incidents_test.py'), pipit, faults], env: python_env,
    suite: 'process', protocol: 'tap', timeout: 300)
  test('protected mode during a hang', python, args: [files('protected_standby_test.py'), pipit, faults], env: python_env,
    suite: 'process', protocol: 'tap', timeout: 120)
  test('warnings about keys, certificates and settings', python, args: [files('warnings_test.py'), short_minutes],
    env: python_env, suite: 'process', protocol: 'tap', timeout: 180)
endif
