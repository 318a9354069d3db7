# Tests under AddressSanitizer work it so hard that it pays to optimise it, when all else is compiled as
# fast as can be.
busy = get_option('b_sanitize').contains('address') ? ['optimization=1'] : []
store_sources = files('bloom_filter.cc', 'commit.cc', 'count.cc', 'due.cc', 'file_store.cc', 'index.cc',
  'index_file.cc', 'lookup.cc', 'mark.cc', 'memory_pool.cc', 'memory_store.cc', 'memory_stream.cc', 'message_cache.cc',
  'packing.cc', 'pinned_segment.cc', 'part_filters.cc', 'part_scan.cc', 'quick_read.cc', 'reads.cc', 'record.cc', 'removal.cc',
  'segment_files.cc', 'segment_scan.cc', 'sequence_set.cc', 'state.cc', 'subject_merge.cc', 'trim.cc', 'vfs.cc',
  'file_window.cc', 'memory_limit.cc', 'memory_room.cc', 'memory_vfs.cc', 'index_writer.cc', 'index_format.cc',
  'log_writer.cc', 'record_format1.cc', 'record_format2.cc', 'token_index.cc', 'running_counts.cc',
  'decoded_blocks.cc', 'record_block.cc', 'compression.cc', 'part_count.cc', 'subject_counter.cc', 'subject_limit.cc', 'subject_tails.cc')
subdir('platform')
# These run at the start, in the background or on request.
store_cold = files('check.cc', 'checkpoint.cc', 'definition_copies.cc', 'definitions.cc', 'disk_activity.cc', 'disk_limit.cc',
  'disk_reserve.cc', 'erasure.cc', 'faults.cc', 'lost_definitions.cc', 'file_snapshot.cc', 'memory_snapshot.cc',
  'part_memory.cc', 'prefetch.cc', 'recovery.cc', 'scrub.cc', 'segment_copy.cc', 'stream_list.cc', 'tidy.cc',
  'external_sort.cc', 'index_builder.cc', 'index_sort.cc', 'bad_blocks.cc', 'write_health.cc',
  'compaction.cc', 'folder_audit.cc', 'id_space.cc', 'kept_bytes.cc', 'lineage.cc', 'loss_record.cc', 'salvage.cc', 'salvage_search.cc',
  'accepted_losses.cc', 'log_end.cc', 'row_search.cc',
  'block_erasure.cc', 'commits.cc', 'disk_pressure.cc', 'restored_ranges.cc', 'segment_insert.cc', 'unfinished_erasures.cc')
store_lib = static_library('pipit_store', store_sources, kwargs: folder_library,
  cpp_args: ['-Wconversion'], override_options: one_part + no_exceptions + busy,
  dependencies: [xxhash, lz4, threads])
store_cold_lib = static_library('pipit_store_cold', store_cold, kwargs: folder_library,
  cpp_args: ['-Wconversion'], override_options: one_part + no_exceptions + (busy == [] ? small : busy),
  dependencies: [xxhash, lz4, threads])
store_thread_lib = static_library('pipit_store_thread', 'store_thread.cc', kwargs: for_size_with_exceptions,
  cpp_args: ['-Wconversion'], dependencies: [xxhash, lz4, threads])
store = declare_dependency(link_with: [store_lib, store_cold_lib, store_thread_lib, store_platform_libs],
  include_directories: [build_root, public_headers], dependencies: [budget, lz4, threads])
