# What each change is checked for. `./dev platforms` does the rest.
test('dev on other systems', python, args: files('dev_test.py'), env: python_env, suite: 'fast', protocol: 'tap')
if clang.found() and not sanitized and get_option('unity') == 'on' and not meson.is_cross_build()
  # Third-party headers are this machine's, and OpenSSL has one in the folder of its CPU.
  test('32 bits', python, suite: 'tidy', timeout: 600, priority: 1, depends: pipit,
    args: [files('syntax.py'), meson.project_build_root(), clang.full_path(), '--target=arm-linux-gnueabihf',
           '-idirafter', '/usr/include' / host_machine.cpu() + '-linux-gnu',
           '-Werror=shorten-64-to-32', '-Werror=constant-conversion', '-Werror=shift-count-overflow', '-Werror=format'])
endif
