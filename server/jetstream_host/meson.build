# Operator mode talks in the system account by a JsHost, too.
if has_part['jetstream'] or checks_nkeys
  parts_fast += files('js_host.cc', 'message_run.cc')
endif
subdir('setup')
