# A floor of its own: both the store and the server count their memory here.
budget_lib = static_library('pipit_budget', 'memory_owner.cc', 'memory_use.cc', kwargs: for_speed,
  cpp_args: '-Wconversion', dependencies: threads)
budget = declare_dependency(link_with: budget_lib, include_directories: [build_root, public_headers])
