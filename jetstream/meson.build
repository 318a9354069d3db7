# JetStream reaches the server only through runtime/host.h; the store and the streams come on top of it.
# The server needs the budget of memory also without JetStream.
budget_lib = static_library('pipit_budget', files('store/memory_owner.cc', 'store/memory_use.cc'),
  kwargs: folder_library, cpp_args: '-Wconversion', override_options: one_part + no_exceptions, dependencies: threads)
jetstream = declare_dependency(link_with: budget_lib, include_directories: [build_root, public_headers])
if not get_option('jetstream')
  subdir_done()
endif
subdir('store')
subdir('archive')
jetstream_needs = [protocol, store, archive]
jetstream_libs = []
# Files of the folders `for_speed` that run once, or on request. They join the last library, built for size.
jetstream_cold = []
subdir('runtime')
subdir('config')
subdir('formats')
subdir('setup')
subdir('read')
subdir('consumer')
subdir('schedule')
subdir('stream')
subdir('follow')
subdir('transfer')
subdir('api')
sources = files('jetstream.cc', 'manager.cc', 'storage.cc')
jetstream_libs += static_library('pipit_jetstream', sources, jetstream_cold, cpp_args: '-Wconversion',
  kwargs: for_size_with_exceptions, dependencies: jetstream_needs)
jetstream = declare_dependency(link_with: jetstream_libs, include_directories: [build_root, public_headers],
  dependencies: jetstream_needs)
