router_sources = files(
  'change_stamps.cc', 'child_table.cc', 'epoch.cc', 'match_builder.cc', 'match_cache.cc',
  'ref_set.cc', 'subject_trie.cc', 'token_path.cc', 'trie_writer.cc')
router_lib = static_library('pipit_router', router_sources, kwargs: for_speed,
  dependencies: [protocol, platform, xxhash, threads])
router = declare_dependency(link_with: router_lib,
  include_directories: [build_root, public_headers], dependencies: [threads])
