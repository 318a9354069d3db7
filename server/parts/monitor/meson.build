# The page of the monitoring port.
live_page = custom_target('live_page', input: ['page/embed_page.py', 'page/page.html'],
  depend_files: files('page/keys.js', 'page/links.js', 'page/live.js', 'page/main.js', 'page/nats.js', 'page/page.css',
                      'page/parts.js', 'page/text.js', 'page/views.js'),
  output: 'live_page_data.h', command: [find_program('python3'), '@INPUT0@', '@INPUT1@', '@OUTPUT@'])
monitor_cold += live_page
monitor_cold += files('client_scan.cc', 'cpu_meter.cc', 'hang_watch.cc', 'health.cc', 'health_log.cc', 'health_reasons.cc',
  'jetstream_metrics.cc', 'job_reasons.cc', 'live_page.cc', 'metric_writer.cc', 'metrics.cc', 'monitor_accounts.cc',
  'monitor_borders.cc', 'monitor_fronts.cc', 'monitor_http.cc', 'monitor_json.cc', 'monitor_page.cc',
  'monitor_peers.cc', 'monitor_query.cc', 'monitor_statsz.cc', 'overview.cc', 'overview_json.cc', 'page_access.cc',
  'page_text.cc', 'reader_names.cc', 'standby_port.cc')
if has_part['jetstream']
  monitor_cold += jetstream_reports
endif
subdir('system')
monitor_cold += files('part.cc')
