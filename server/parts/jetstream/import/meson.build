jetstream_host_cold += files('earlier_copy.cc', 'encrypted_files.cc', 'import_accounts.cc', 'import_record.cc',
  'nats_store.cc', 'source_positions.cc', 'store_secrets.cc', 'stored_settings.cc', 'stream_copier.cc')
