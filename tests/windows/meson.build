# The tests of transport/ and server/ that make no calls of POSIX, and those of Windows itself. `./dev platforms windows`
# runs them under wine.
foreach program, names : {
    'transport_tests': ['windows/platform', 'transport/fast_deflate', 'transport/http_body', 'transport/http_head',
      'transport/http_response', 'transport/sha1', 'transport/slab', 'transport/spsc_queue', 'transport/timer_heap',
      'transport/ws_frame', 'transport/ws_handshake'],
    'server_tests': ['server/auth', 'server/config_accounts', 'server/connection', 'server/identity', 'server/jwt',
      'server/login', 'server/mailbox', 'server/nkey', 'server/outbound'],
    'embed_tests': ['windows/library', 'server/client', 'server/client_jetstream', 'server/client_key_value',
      'server/client_requests', 'server/client_threads', 'server/connections', 'server/events', 'server/leafnodes',
      'server/reload']}
  sources = []
  foreach name : names
    sources += files('..' / name + '_test.cc')
  endforeach
  executable(program, sources, include_directories: build_root, override_options: light,
    dependencies: [server, test_main, test_support, threads, libuv])
endforeach
