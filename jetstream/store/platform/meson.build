# All calls of the operating system that the store makes, without libuv. Named as in transport/platform/.
if host_machine.system() == 'windows'
  store_platform_libs = [static_library('pipit_store_platform', 'windows.cc', 'windows_vfs.cc', kwargs: for_platform,
    dependencies: [threads, cxx.find_library('bcrypt')])]
else
  store_platform_libs = [
    static_library('pipit_store_platform', 'large_blocks_posix.cc', 'posix_vfs.cc', 'start_thread_posix.cc',
      kwargs: for_platform, dependencies: [xxhash, threads]),
    static_library('pipit_store_variant', platform_variant, kwargs: for_platform)]
endif
