# The calls of the operating system that only the broker's own process makes. Named as in transport/platform/.
process_resources = []
if host_machine.system() == 'windows'
  sources = files('command_pipe_windows.cc', 'crash_report_windows.cc', 'log_windows.cc', 'own_process_windows.cc', 'processes_windows.cc',
    'service_windows.cc', 'signals_windows.cc')
  process_platform_libs = [static_library('pipit_process_platform', sources, kwargs: for_platform,
    dependencies: [platform, cxx.find_library('advapi32')], build_by_default: not meson.is_subproject())]
  if not meson.is_subproject()
    process_resources = import('windows').compile_resources('windows.rc', depend_files: 'windows.manifest',
      include_directories: include_directories('.'))
  endif
  subdir_done()
endif
sources = files('crash_report_posix.cc', 'log_descriptor_posix.cc', 'own_process_posix.cc', 'reload_answer_posix.cc', 'service_notify_posix.cc',
  'signals_posix.cc', 'start_signals_posix.cc', 'syslog_posix.cc')
if platform_variant == 'linux.cc'
  sources += files('loop_set_linux.cc')
endif
process_platform_libs = [
  static_library('pipit_process_platform', sources, kwargs: for_platform, dependencies: platform,
    build_by_default: not meson.is_subproject()),
  static_library('pipit_process_variant', platform_variant, kwargs: for_platform, dependencies: platform,
    build_by_default: not meson.is_subproject())]
