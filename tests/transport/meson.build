# Unit tests of this floor; one executable.
transport_test_files = files('loop_test.cc', 'slab_test.cc', 'spsc_queue_test.cc', 'worker_pool_test.cc')
if not only_threads
  transport_test_files += files(
    'http_body_test.cc', 'http_head_test.cc', 'http_response_test.cc',
    'memory_stream_test.cc', 'platform_test.cc', 'sha1_test.cc',
    'tcp_listener_test.cc', 'tcp_stream_test.cc', 'timer_heap_test.cc', 'ws_frame_test.cc',
    'ws_handshake_test.cc', 'ws_packets_test.cc', 'ws_reading_test.cc', 'ws_writing_test.cc')
  if zlib.found()
    transport_test_files += files('fast_deflate_test.cc', 'ws_deflate_test.cc', 'ws_shared_test.cc')
  endif
endif
transport_tests = executable('transport_tests', transport_test_files,
  include_directories: [build_root],
  dependencies: [test_main, test_support, transport, threads],
  override_options: light,
  cpp_pch: '../../server/pch/standard.h')
test('transport', transport_tests, suite: ['fast', 'unit', 'threads'])
