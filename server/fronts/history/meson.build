if has_part['history']
  web_cold += files('copy_config.cc')
endif
if has_part['fronts']
  web_cold += files('copy_audit.cc', 'copy_store.cc', 'history_copies.cc', 'origin_info.cc', 'origin_scan.cc',
    'stream_copy.cc')
endif
