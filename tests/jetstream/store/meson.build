# Unit tests of this floor; one executable.
store_test_files = files('file_store_test.cc', 'store_cost_test.cc')
if not only_threads
  store_test_files += files('young_store_test.cc',
    'bloom_filter_test.cc', 'check_test.cc', 'checkpoint_test.cc', 'count_test.cc', 'damage_test.cc', 'format_test.cc',
    'failing_calls_test.cc', 'index_test.cc', 'long_question_test.cc',
    'limits_test.cc', 'memory_store_test.cc', 'message_cache_test.cc', 'part_memory_test.cc', 'prefix_test.cc',
    windows ? 'windows_vfs_test.cc' : 'posix_vfs_test.cc',
    'committed_test.cc', 'compression_test.cc', 'flash_test.cc', 'running_counts_test.cc', 'segment_life_test.cc',
    'record_test.cc', 'recovery_test.cc', 'scrub_test.cc', 'sequence_set_test.cc', 'snapshot_test.cc',
    'store_contract_test.cc', 'wear_test.cc', 'failures_test.cc', 'salvage_test.cc', 'compaction_test.cc',
    'torn_write_test.cc', 'clean_prefix_test.cc', 'due_test.cc')
endif
store_test = executable('store_test', store_test_files,
  include_directories: build_root, dependencies: [store, sim_disk, test_support, test_main],
  override_options: light,
  cpp_pch: '../../../server/pch/standard.h')
# Those that count what the store does to the disk are without threads, and long.
test('store', store_test, args: only_threads ? ['--test-case-exclude=*at most*'] : [],
  suite: ['fast', 'unit', 'threads'], timeout: 120,
  env: {'PIPIT_FORMAT_DOCUMENT': meson.project_source_root() / 'docs/STORE_FORMAT.md'})
if not only_threads
  test('store, the writes of each workload on small disks', store_test, args: ['--source-file=*flash_test.cc'],
    env: {'ALL_DISKS': 'yes'}, suite: ['sim', 'deep'], timeout: 900)
  test('store, many live copies and each failure of a repair', store_test, args: ['--source-file=*salvage_test.cc'],
    env: {'COPY_SEEDS': '1000'}, suite: ['sim', 'deep'], timeout: 900)
endif
