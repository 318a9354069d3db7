# The transcripts of this folder, against every server and by every transport; see README.md.
player_lib = static_library('golden_player',
  'pattern.cc', 'player.cc', 'player_websocket.cc', 'transcript.cc',
  include_directories: build_root, dependencies: [test_support, simdjson], override_options: light)
player = declare_dependency(link_with: player_lib, dependencies: [test_support, simdjson])

golden_harness_tests = executable('golden_harness_tests', 'harness_test.cc',
  include_directories: build_root, dependencies: [test_main, player], override_options: light)
test('golden harness', golden_harness_tests, suite: ['fast', 'unit'])

golden = executable('golden', 'main.cc', 'memory_peer.cc', 'process_peer.cc',
  tls_found ? files('tls_wire.cc') : [],
  include_directories: build_root, dependencies: [player, server, threads, tls_client], override_options: light)

folder = ['--folder', meson.current_source_dir()]
golden_runs = {
  'genuine': {
    'over TCP': ['--server', 'genuine'],
    'over WebSocket': ['--server', 'genuine', '--transport', 'ws'],
    'over TLS': ['--server', 'genuine', '--transport', 'tls'],
    'over WebSocket and TLS': ['--server', 'genuine', '--transport', 'wss'],
  },
  'golden': {
    'in memory': ['--server', 'memory'],
    'in memory, byte by byte': ['--server', 'memory', '--reactors', '3', '--transport', 'split'],
    'over TCP': ['--server', pipit, '--reactors', '1'],
    'over TCP, 4 reactors': ['--server', pipit, '--reactors', '4'],
    'over TCP, byte by byte': ['--server', pipit, '--reactors', '4', '--transport', 'split'],
    'over WebSocket': ['--server', pipit, '--reactors', '1', '--transport', 'ws'],
    'over WebSocket, 4 reactors': ['--server', pipit, '--reactors', '4', '--transport', 'ws'],
    'over TLS': ['--server', pipit, '--reactors', '4', '--transport', 'tls'],
    'over WebSocket and TLS': ['--server', pipit_by_mbedtls, '--reactors', '1', '--transport', 'wss'],
    'over WebSocket, compressed': ['--server', pipit, '--reactors', '4', '--transport', 'ws-deflate'],
  },
}
if not sanitized
  foreach how, more : {'': ['ws'], ', 4 reactors': ['ws'], ' and TLS': ['wss'], ', compressed': ['ws-deflate']}
    golden_runs += {'golden': golden_runs['golden'] + {'over WebSocket' + how + ' by wslay':
      ['--server', websocket_servers[' by wslay'], '--reactors', how == '' ? '1' : '4', '--transport', more]}}
  endforeach
endif
# What these do to memory others do as well.
spared = not sanitized or only_threads ? [] : [
  'over TCP, 4 reactors', 'over TCP, byte by byte', 'over TLS', 'over WebSocket, 4 reactors']
foreach run_suite, runs : golden_runs
  foreach how, arguments : runs
    # Without zlib nobody takes the offer to compress.
    if how not in spared and (zlib.found() or not how.contains('compressed')) and (
        tls_found or not how.contains('TLS'))
      suites = [run_suite]
      if run_suite == 'golden' and how in ['in memory', 'over TCP', 'over WebSocket']
        suites += 'quick'
      endif
      if run_suite == 'golden' and how.contains('WebSocket')
        suites += 'websocket'
      endif
      if run_suite == 'golden' and how.contains('4 reactors')
        suites += 'threads'
      endif
      # The runs on nats-server test only the transcripts.
      if run_suite == 'genuine' or how.contains('wslay')
        suites += 'deep'
      endif
      test('@0@ transcripts @1@'.format(run_suite, how), golden, args: folder + arguments,
        suite: suites, protocol: 'tap', timeout: 120)
    endif
  endforeach
endforeach
# Only in the folder of `./dev deep`, which builds that broker first.
if meson.project_build_root().endswith('/build/plain') and tls_found
  foreach way : ['tcp', 'wss']
    test('transcripts on the broker of ./dev build, ' + way, golden, suite: ['release', 'deep'], protocol: 'tap', timeout: 120,
      args: folder + ['--server', meson.project_source_root() / 'build/release/pipit', '--reactors', '2', '--transport', way])
  endforeach
endif
