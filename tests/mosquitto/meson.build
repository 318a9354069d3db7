# What users of Mosquitto expect. Cases that run Mosquitto itself are skipped where it is not installed.
if get_option('mqtt').allowed()
  foreach name : ['bridge', 'connack', 'shares', 'templates'] + (sodium.found() ? ['topic_rules'] : []) + (
      get_option('websocket') and tls_found ? ['generated', 'import', 'mqtt_login'] : [])
    test('mosquitto, ' + name, python, args: [files(name + '_test.py'), pipit], env: python_env, suite: 'mqtt',
      protocol: 'tap', timeout: 200)
  endforeach
  foreach name : ['devices'] + (get_option('websocket') and tls_found ? ['behaviour', 'modems', 'options'] : [])
    test('mosquitto, ' + name, python, args: [files(name + '_test.py'), pipit], env: python_env, suite: 'mqtt',
      protocol: 'tap', timeout: 200)
  endforeach
endif
