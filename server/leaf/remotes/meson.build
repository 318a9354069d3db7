leaf_cold += files('hub_login.cc', 'hub_remote.cc', 'hub_remotes.cc', 'outbound_leaf_link.cc')
