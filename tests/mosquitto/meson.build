# What users of Mosquitto expect. Cases that run Mosquitto itself are skipped where it is not installed.
if get_option('mqtt').allowed()
  foreach name : ['bridge', 'connack', 'shares', 'templates'] + (sodium.found() ? ['topic_rules'] : []) + (
      get_option('websocket') and tls_found ? ['generated', 'import', 'mqtt_login'] : [])
    test('mosquitto, ' + name, python, args: [files(name + '_test.py'), pipit], env: python_env, suite: 'mqtt',
      protocol: 'tap', timeout: 200)
  endforeach
  foreach name : ['devices', 'running'] + (get_option('websocket') and tls_found ? ['behaviour', 'modems', 'options'] : [])
    test('mosquitto, ' + name, python, args: [files(name + '_test.py'), pipit], env: python_env, suite: 'mqtt',
      protocol: 'tap', timeout: 200)
  endforeach
  test('mosquitto, a pause with the default timers', python, args: [files('running_test.py'), pipit, '--default-timers'],
    env: python_env, suite: ['mqtt', 'deep'], protocol: 'tap', timeout: 300)
endif
