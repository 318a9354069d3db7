# What macOS and FreeBSD run, on Linux. The objects of portable.cc come before the libraries, so the linker takes nothing
# from those of linux.cc. The broker has a folder of its own, because tests expect the name "pipit".
if platform_variant == 'portable.cc' or sanitized
  subdir_done()
endif
portable_lib = static_library('portable_variant', '../../transport/platform/portable.cc',
  '../../jetstream/store/platform/portable.cc', '../../server/process/platform/portable.cc',
  kwargs: for_platform, dependencies: libuv)
portable_broker = executable('pipit', objects: pipit.extract_all_objects(recursive: false), link_whole: portable_lib,
  dependencies: [server_without_tls, tls_of_broker], link_language: 'cpp')
test('transport, portable variant', executable('transport_tests', objects: transport_tests.extract_all_objects(recursive: false),
    link_whole: portable_lib, dependencies: [test_main, test_support, transport, threads], link_language: 'cpp'),
  args: '--source-file=*platform_test.cc,*loop_test.cc,*tcp_*_test.cc', suite: ['fast', 'unit', 'portable', 'deep'])
foreach name, command : {
    'process': files('../server/process_test.py'),
    'operators': files('../server/operator_test.py'),
    'reload answers': files('reload_answer_test.py'),
    'kills': files('../torture/kill_test.py'),
  }
  test(name + ', portable variant', python, args: [command, portable_broker, name == 'kills' ? ['--cycles', '10'] : []],
    env: python_env, suite: ['process', 'portable', 'deep'], protocol: 'tap', timeout: 120)
endforeach
