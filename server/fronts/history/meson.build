if has_part['history']
  web_cold += files('copy_config.cc')
endif
if has_part['fronts']
  web_cold += files('copy_store.cc', 'deletion_scan.cc', 'history_copies.cc', 'origin_info.cc', 'stream_copy.cc')
endif
