# What each change is checked for. `./dev platforms` does the rest.
test('dev on other systems', python, args: files('dev_test.py'), env: python_env, suite: 'fast', protocol: 'tap')
if not sanitized
  test('libraries in other places', python, args: files('set_up_test.py'), env: python_env, suite: 'install',
    protocol: 'tap', timeout: 200)
  test('packages of release archives', python, args: files('dist_packages_test.py'), env: python_env, suite: 'install',
    protocol: 'tap', timeout: 200)
endif
# From version 1.45 on, libuv runs timers at the end of a turn.
if not sanitized and host_machine.system() == 'linux'
  with_newer_libuv = {'ways to run a server': [embed_tests, '--source-file=*/run_modes_test.cc,*/client_at_home_test.cc']}
  if is_variable('asio_test')
    with_newer_libuv += {'Asio': asio_test}
  endif
  foreach name, command : with_newer_libuv
    test(name + ', with a newer libuv', python, env: python_env, suite: 'process', timeout: 120,
      args: [files('newer_libuv_test.py'), meson.project_source_root() / 'build/libuv', command])
  endforeach
endif
if clang.found() and not sanitized and get_option('unity') == 'on' and not meson.is_cross_build()
  # Third-party headers are this machine's, and OpenSSL has one in the folder of its CPU.
  test('32 bits', python, suite: ['tidy', 'deep'], timeout: 600, priority: 1, depends: pipit,
    args: [files('syntax.py'), meson.project_build_root(), clang.full_path(), '--target=arm-linux-gnueabihf',
           '-idirafter', '/usr/include' / host_machine.cpu() + '-linux-gnu',
           '-Werror=shorten-64-to-32', '-Werror=constant-conversion', '-Werror=shift-count-overflow', '-Werror=format'])
endif
