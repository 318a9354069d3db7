# What tests that talk to a server need: places for files, processes, sockets, frames.
support_lib = static_library('test_support',
  windows ? 'tcp_client_windows.cc' : ['server_process.cc', 'tcp_client.cc'], 'temp_dir.cc', 'ws_frame.cc',
  include_directories: build_root, dependencies: [dependency('zlib'), system_libraries], override_options: brisk)
test_support = declare_dependency(link_with: support_lib, include_directories: build_root,
  dependencies: dependency('zlib'))
# Of OpenSSL: the TLS of tests is not the one under test.
if tls_found and not windows
  libssl = dependency('openssl', version: '>=3.0')
  tls_client_lib = static_library('test_tls_client', 'tls_client.cc',
    include_directories: build_root, dependencies: libssl, override_options: brisk)
  tls_client = declare_dependency(link_with: tls_client_lib, dependencies: libssl)
else
  tls_client = declare_dependency()
endif
# Sanitizers do not tolerate a preloaded library.
if not sanitized and not windows
  add_languages('c', native: false)
  sync_gate = shared_module('sync_gate', 'sync_gate.c', name_prefix: '',
    dependencies: dependency('dl'), override_options: ['c_std=gnu2x'])
endif
