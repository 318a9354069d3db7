archive_sources = files(
  'archive_entries.cc', 'consumer_file.cc', 'crc32c.cc', 'highway_hash.cc', 'message_block.cc',
  's2_block.cc', 's2_stream.cc', 'stream_index.cc', 'tar_reader.cc')
archive_lib = static_library('pipit_archive', archive_sources, kwargs: folder_library,
  cpp_args: ['-Wconversion'], override_options: one_part + no_exceptions + busy,
  dependencies: [protocol, snappy])
archive = declare_dependency(link_with: archive_lib,
  include_directories: [build_root, public_headers], dependencies: [protocol, snappy])
