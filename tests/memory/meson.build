# Tests that weigh the broker's process. `--full` runs them at the sizes of a real overload.
has_all_parts = get_option('jetstream') and get_option('websocket') and get_option('mqtt').allowed()
if sanitized or host_machine.system() != 'linux' or not has_all_parts
  subdir_done()
endif
foreach name, what : {
    'all_at_once': 'all overloads at once',
    'clients': 'clients',
    'devices_monitor': 'answers of monitoring',
    'devices_mqtt': 'MQTT devices',
    'devices_outbox': 'an outbox',
    'jetstream': 'streams and consumers',
    'larger_machine': 'what a larger machine has stored',
    'links': 'leaf links',
    'logins': 'logins, tokens and bans',
    'neighbours': 'each overload beside each victim',
    'publishers': 'publishers',
    'store': 'the file store',
    'turns': 'consumers take turns',
  }
  test('memory, ' + what, python, args: [files(name + '_test.py'), pipit], env: python_env,
    suite: 'torture', protocol: 'tap', timeout: 200)
endforeach
if cxx.has_function('__libc_malloc')
  heap_probe = shared_module('heap_probe', 'heap_probe.c', name_prefix: '', dependencies: threads,
    override_options: ['c_std=gnu2x'])
  test('memory, a year of churn', python, args: [files('year_test.py'), pipit], env: python_env,
    depends: heap_probe, suite: 'torture', protocol: 'tap', timeout: 200)
endif
