sources = files('hub_login.cc', 'hub_remote.cc', 'hub_remotes.cc', 'outbound_leaf_link.cc')
server_libs += static_library('pipit_leaf_remotes', sources, kwargs: for_size,
  dependencies: server_needs)
