# The programs of docs/examples run and do what they say.
test('examples', python, suite: 'fast', protocol: 'tap', timeout: 120, env: python_env,
  args: [files('examples_test.py'), examples['hello_embed'], examples['game_loop'],
         examples['uv_host'], examples['web_port'], files('../../docs/examples/hello.html'),
         get_option('jetstream') ? [examples['job_queue'], examples['lamps'], pipit] : []])
test('the example with slow storage', python, suite: 'fast', protocol: 'tap', timeout: 120, env: python_env,
  args: [files('slow_storage_test.py'), examples['slow_storage']])
if 'live_page' in examples
  test('the example with a live page', python, suite: 'fast', protocol: 'tap', timeout: 120, env: python_env,
    args: [files('live_page_test.py'), examples['live_page']])
endif
test('the example for a GUI', executable('gui_poll_test', 'gui_poll_test.cc', dependencies: [server, test_main, threads],
    override_options: light),
  suite: 'fast', timeout: 120)
if 'floe' in examples
  test('the example game', python, suite: 'fast', protocol: 'tap', timeout: 120, env: python_env,
    args: [files('floe_test.py'), examples['floe']])
endif
