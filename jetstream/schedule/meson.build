js_cold += files('cron.cc', 'schedule.cc', 'schedule_check.cc', 'schedules.cc', 'time_zones.cc')
