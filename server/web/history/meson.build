if has_part['history']
  web_cold += files('history.cc', 'history_message.cc', 'history_meter.cc', 'history_source.cc', 'older_messages.cc',
    'stream_choice.cc', 'stream_tail.cc')
endif
