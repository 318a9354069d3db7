# MQTT 5 and 3.1.1, by clients that speak it packet by packet and by programs that people have.
if get_option('mqtt').allowed()
  mqtt_tests = {'between': 'between MQTT and NATS', 'crowd': 'many clients', 'home': 'devices at home', 'kept': 'sessions', 'kill': 'sessions over kills', 'limits': 'small boxes', 'odd': 'odd packets', 'programs': 'known programs',
                'model': 'sessions against a model', 'queue': 'queues', 'records': 'records', 'rights': 'logins and rights'}
  foreach name, what : mqtt_tests
    test('mqtt, ' + what, python, args: [files(name + '_test.py'), pipit], env: python_env, suite: 'mqtt',
      protocol: 'tap', timeout: 200)
  endforeach
  test('mqtt, memory of idle clients', python, args: [files('memory_test.py'), pipit], env: python_env, suite: 'torture',
    protocol: 'tap', timeout: 200)
  test('mqtt, sessions of a nats-server', python, args: [files('inherited_test.py'), pipit], env: python_env,
    suite: 'genuine', protocol: 'tap', timeout: 200)
endif
