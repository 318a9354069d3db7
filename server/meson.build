# One static library for each folder, from the lowest floor to the highest. A file `..._absent.cc` replaces a part
# that the build leaves out.
server_needs = [protocol, transport_without_tls, router, jetstream, threads]
server_libs = []
# Files of the folders `for_speed` that run once, or on request. They join the last library, built for size.
server_cold = []
subdir('buffers')
subdir('buffers/memory')
subdir('threads')
subdir('files')
subdir('crypto')
subdir('https')
subdir('accounts')
subdir('accounts/tokens')
subdir('config')
subdir('broker')
subdir('auth')
subdir('auth/bans')
subdir('ingress')
subdir('client/js_api')
subdir('web/presence')
subdir('client')
subdir('jetstream_host')
subdir('jetstream_host/import')
subdir('client/object_store')
subdir('fronts')
subdir('fronts/bans')
subdir('web/history')
subdir('client/service')
subdir('nats')
subdir('web')
subdir('web/static_files')
subdir('web/http')
subdir('mqtt')
subdir('leaf')
subdir('monitor')
subdir('monitor/system')
subdir('c_api')
sources = files('connected_clients.cc', 'drive.cc', 'reactor_loop.cc', 'server.cc', 'server_impl.cc')
sources += files(get_option('jetstream') ? 'takeover.cc' : 'takeover_absent.cc')
server_libs += static_library('pipit_server', sources, server_cold, kwargs: for_size_with_exceptions,
  dependencies: [server_needs, libcrypt, libmd])
subdir('process')
subdir('process/mosquitto')
server_without_tls = declare_dependency(link_with: [process_lib, mosquitto_lib, process_platform_libs, server_libs],
  include_directories: [build_root, public_headers],
  dependencies: [protocol, transport_without_tls, router, threads])
server = declare_dependency(dependencies: [server_without_tls, tls_of_library])
