# The calls of the operating system that only the broker's own process makes. Named as in transport/platform/.
sources = files('log_descriptor_posix.cc', 'own_process_posix.cc', 'reload_answer_posix.cc', 'service_notify_posix.cc',
  'signals_posix.cc', 'start_signals_posix.cc', 'syslog_posix.cc')
process_platform_libs = [
  static_library('pipit_process_platform', sources, kwargs: for_platform, dependencies: platform,
    build_by_default: not meson.is_subproject()),
  static_library('pipit_process_variant', platform_variant, kwargs: for_platform, dependencies: platform,
    build_by_default: not meson.is_subproject())]
