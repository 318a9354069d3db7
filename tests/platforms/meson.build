# What each change is checked for. `./dev platforms` does the rest.
test('dev on other systems', python, args: files('dev_test.py'), env: python_env, suite: 'fast', protocol: 'tap')
