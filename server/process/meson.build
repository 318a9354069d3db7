# What only a process of its own needs: flags, signals, log files. It is not part of libpipit.
subdir('platform')
process_sources = files('cpu_count.cc', 'flags.cc', 'heap_watch.cc', 'log_file.cc', 'log_output.cc', 'ports_file.cc',
  'reload.cc', 'run.cc', 'watchdog.cc')
if has_part['jetstream']
  process_sources += files('check_store.cc', 'default_store.cc', 'import_store.cc')
endif
if has_part['jetstream'] and has_part['mqtt']
  process_sources += files('backup_file.cc', 'export_backup.cc')
endif
subdir('mosquitto')
subdir('sharing')
# A library of its own, so that a new commit compiles one line. Sources without .git may lie in another project's repository.
commit = get_option('commit') == '' ? 'unknown' : get_option('commit')
git = find_program('git', native: true, required: false)
if get_option('commit') == '' and git.found() and import('fs').exists(meson.project_source_root() / '.git')
  commit_source = vcs_tag(input: 'commit.cc.in', output: 'commit.cc', fallback: commit,
    command: [git, '-C', meson.project_source_root(), 'rev-parse', '--short=8', 'HEAD'])
else
  commit_source = configure_file(input: 'commit.cc.in', output: 'commit.cc', configuration: {'VCS_TAG': commit})
endif
commit_lib = static_library('pipit_commit', commit_source, include_directories: build_root,
  implicit_include_directories: false, override_options: ['unity=off'], build_by_default: not meson.is_subproject())
# A library of its own, so that tests may link a broker that has another definition.
adjust_options_lib = static_library('pipit_adjust_options', 'adjust_options.cc', include_directories: build_root,
  implicit_include_directories: false, build_by_default: not meson.is_subproject())
process_lib = static_library('pipit_process', process_sources, kwargs: for_size,
  dependencies: [server_needs, sodium, shared_pch['server']['size']],
  link_with: [commit_lib, adjust_options_lib, process_platform_libs, server_libs],
  build_by_default: not meson.is_subproject())
