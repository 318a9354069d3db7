# Unit tests of this floor; one executable.
protocol_tests = executable('protocol_tests',
  'base64_test.cc', 'checked_test.cc',
  'connect_info_test.cc', 'errors_headers_test.cc', 'go_duration_test.cc', 'header_edit_test.cc',
  'json_reader_test.cc', 'json_writer_test.cc', 'leaf_parser_test.cc', 'message_ids_test.cc', 'mqtt_test.cc', 'parser_split_test.cc', 'parser_test.cc',
  'jetstream_api_test.cc', 'pub_ack_text_test.cc', 'pull_status_test.cc', 'puller_test.cc',
  'quote_test.cc', 'rfc3339_test.cc', 'sha256_test.cc', 'sorted_subjects_test.cc', 'subject_test.cc', 'subject_transform_test.cc',
  'peer_time_test.cc', 'result_test.cc', 'to_size_test.cc', 'writer_test.cc',
  include_directories: [build_root],
  dependencies: [test_main, protocol], override_options: light)
test('protocol', protocol_tests, suite: ['fast', 'unit'])
