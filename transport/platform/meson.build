# All calls of the operating system that transport/ and server/ make. `..._posix.cc` is for every POSIX system, a plain
# name for every system, by libuv. What Linux does in its own way is in linux.cc, and for the others in portable.cc.
sources = files('address.cc', 'address_posix.cc', 'clock_posix.cc', 'file.cc', 'handover_posix.cc', 'pages_posix.cc',
  'process.cc', 'process_posix.cc', 'random.cc', 'socket_posix.cc', 'thread_posix.cc', 'unix_socket_file_posix.cc')
sources += files('chunked_file.cc')
# The variant is a library of its own, so that tests can link a broker with the other one.
platform_libs = [
  static_library('pipit_platform', sources, kwargs: for_platform, dependencies: [libuv, threads]),
  static_library('pipit_platform_variant', platform_variant, kwargs: for_platform, dependencies: [libuv, threads])]
platform = declare_dependency(link_with: platform_libs, include_directories: [build_root, public_headers],
  dependencies: [libuv, threads])
