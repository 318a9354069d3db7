# What a release has offered goes on: the stores that it wrote open whole, and programs that use all of
# its public declarations build and run unchanged.
test('released stores', python, args: [files('stores_test.py'), pipit], env: api_test_env,
  suite: 'jetstream', protocol: 'tap', timeout: 120)
test('released store of accounts', python, args: [files('accounts_store_test.py'), pipit], env: api_test_env,
  suite: 'jetstream', protocol: 'tap', timeout: 120)
if get_option('mqtt').allowed()
  test('released store of an edge', python, args: [files('edge_store_test.py'), pipit], env: python_env,
    suite: 'jetstream', protocol: 'tap', timeout: 120)
endif
foreach program : ['api.c', 'api.cc', 'api-2.c', 'api-2.cc', 'api-3.c', 'api-3.cc']
  test('released programs, ' + program, executable('released_' + program.underscorify(), program,
      dependencies: [server, threads], override_options: light + c_options, link_language: 'cpp'),
    suite: 'fast', timeout: 60)
endforeach
