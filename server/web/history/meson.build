sources = files('history.cc', 'history_message.cc', 'history_meter.cc', 'history_source.cc', 'older_messages.cc',
  'stream_choice.cc', 'stream_tail.cc')
if not get_option('jetstream')
  sources = files('history_absent.cc')
endif
server_libs += static_library('pipit_history', sources + files('message_json.cc'), kwargs: for_size,
  dependencies: server_needs)
