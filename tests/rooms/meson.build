# What web applications use: safe senders, history, presence, bans and files.
if not get_option('websocket') or not get_option('jetstream')
  subdir_done()
endif
test('files and plain answers of the websocket port', python, args: [files('files_test.py'), pipit], env: python_env,
  suite: ['process', 'websocket', 'threads'], protocol: 'tap', timeout: 120)
