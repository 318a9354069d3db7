js_cold += files('archived_consumer.cc', 'archived_state.cc', 'backup_advisory.cc', 'backup_reader.cc',
  'backup_requests.cc', 'backup_writer.cc', 'chunk_receiver.cc', 'chunk_sender.cc', 'files_to_backup.cc',
  'new_stream.cc', 'stream_files.cc', 'transfers.cc')
