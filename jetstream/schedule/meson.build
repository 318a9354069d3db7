sources = files('cron.cc', 'schedule.cc', 'schedule_check.cc', 'schedules.cc', 'time_zones.cc')
jetstream_libs += static_library('pipit_jetstream_schedule', sources, cpp_args: '-Wconversion', kwargs: for_size,
  dependencies: jetstream_needs)
