# Tests that weigh the broker's process. `--full` runs them at the sizes of a real overload.
memory_env = {'PYTHONPATH': meson.project_source_root(), 'PYTHONDONTWRITEBYTECODE': '1'}
test('JetStream within memory_limit', python, args: [files('jetstream_test.py'), pipit], env: memory_env,
  suite: 'torture', protocol: 'tap', timeout: 120)
if not sanitized and get_option('jetstream') and get_option('websocket')
  test('memory, clients', python, args: [files('clients_test.py'), pipit], env: memory_env,
    suite: 'torture', protocol: 'tap', timeout: 180)
endif
if not sanitized and get_option('jetstream')
  test('memory, the file store', python, args: [files('store_test.py'), pipit], env: memory_env,
    suite: 'torture', protocol: 'tap', timeout: 180)
endif
if not sanitized and host_machine.system() == 'linux' and get_option('jetstream') and get_option('mqtt').allowed()
  foreach name, what : {'mqtt': 'MQTT devices', 'monitor': 'answers of monitoring', 'outbox': 'an outbox'}
    test('memory, ' + what, python, args: [files('devices_' + name + '_test.py'), pipit], env: memory_env,
      suite: 'torture', protocol: 'tap', timeout: 200)
  endforeach
endif
