# What programs weigh with each part, and a build of the core alone.
if optimised and not sanitized and get_option('default_library') == 'both'
  test('weights', python, suite: 'install', protocol: 'tap', timeout: 120, priority: 1, env: python_env,
    args: [files('weights_test.py'), meson.project_build_root()], depends: [pipit, pipit_shared, pipit_static])
  test('the core alone', python, suite: ['install', 'deep'], protocol: 'tap', timeout: 600, priority: 1, env: python_env,
    args: [files('core_test.py'), meson.project_build_root(), pipit, golden])
endif
