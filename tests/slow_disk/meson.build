# `./dev deep slow_disk` repeats these tests with a slow fsync, beside a steady writer.
if node.found() and not sanitized
  on_slow_disk = {}
  foreach name : ['jetstream/api/workers', 'jetstream/api/ordinary_use'] + (
      get_option('mqtt').allowed() ? ['mqtt/kept', 'mqtt/once', 'mqtt/order', 'mqtt/queue'] : [])
    on_slow_disk += {name: [python.full_path(), files(f'../@name@_test.py'), pipit]}
  endforeach
  foreach name : ['interop/consumers', 'interop/jobs']
    on_slow_disk += {name: ['node', '--test-reporter=tap', files(f'../@name@.test.mjs'), '4']}
  endforeach
  foreach name, command : on_slow_disk
    test('on a slow disk, ' + name, python, args: ['-m', 'tests.slow_disk.run', sync_gate, command],
      env: python_env + interop_env, depends: [pipit] + (libnats.found() ? [libnats_consumers] : []),
      suite: ['slow_disk', 'deep'], protocol: 'tap', timeout: 400)
  endforeach
endif
