# The programs of docs/examples run and do what they say.
test('examples', python, suite: 'fast', protocol: 'tap', timeout: 120, env: python_env,
  args: [files('examples_test.py'), examples['hello_embed'], examples['game_loop'],
         examples['uv_host'], examples['web_port'], files('../../docs/examples/hello.html'),
         get_option('jetstream') ? [examples['job_queue'], examples['lamps'], pipit] : []])
test('the example with slow storage', python, suite: 'fast', protocol: 'tap', timeout: 120, env: python_env,
  args: [files('slow_storage_test.py'), examples['slow_storage']])
if 'floe' in examples
  test('the example game', python, suite: 'fast', protocol: 'tap', timeout: 120, env: python_env,
    args: [files('floe_test.py'), examples['floe']])
endif
