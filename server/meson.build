# Each folder adds its files to the lists below. A list is one static library, which a unity build compiles as one unit.
# Lists that end in `_fast` are built for speed. All others are built for size: put there what runs once, or on request.
core_fast = []
# Apart from the rest: in one unit with it, g++ reaches its limit of inlining, and a message takes a sixth longer.
nats_fast = []
core_cold = []
core_root = files('connected_clients.cc', 'drive.cc', 'reactor_loop.cc', 'server.cc', 'server_impl.cc',
  'server_lame_duck.cc', 'server_part.cc')
config_sources = []
client_fast = []
client_cold = []
client_tools = []  # what only programs use: the object store, services and job queues
c_api_sources = []
parts_fast = []  # of the parts jetstream, http and leaf
jetstream_host_cold = []
mqtt_fast = []
mqtt_cold = []
web_cold = []  # of http, history, presence and fronts
leaf_cold = []
monitor_cold = []
tokens_cold = []
checks_nkeys = has_part['tokens'] and sodium.found()
checks_tokens = has_part['tokens'] and (sodium.found() or tls_found)
foreach folder : ['buffers', 'buffers/memory', 'threads', 'files', 'crypto', 'address', 'accounts', 'accounts/tokens',
                  'config', 'dial', 'broker', 'auth', 'auth/bans', 'ingress', 'client/js_api', 'client',
                  'client/remote', 'client/object_store', 'client/service', 'nats', 'parts', 'c_api']
  subdir(folder)
endforeach

server_needs = [protocol, transport_without_tls, router, jetstream, threads]
server_libs = []
library_only_libs = []  # the broker does not need these, so `./dev run` does not compile them
# The fast ones come first, because the linker takes the first copy of a template.
foreach name, unit : {
    'nats_fast': [nats_fast, 'speed'],
    'core_fast': [core_fast, 'speed'],
    'client_fast': [client_fast, 'speed_with_exceptions'],
    'parts_fast': [parts_fast, 'speed'],
    'mqtt_fast': [mqtt_fast, 'speed'],
    'core_cold': [core_cold, 'size'],
    'config': [config_sources, 'size'],
    'client_cold': [client_cold, 'size'],
    'jetstream_host': [jetstream_host_cold, 'size'],
    'mqtt_cold': [mqtt_cold, 'size'],
    'web_cold': [web_cold, 'size'],
    'leaf_cold': [leaf_cold, 'size'],
    'monitor': [monitor_cold, 'size'],
    'tokens': [tokens_cold, 'size'],
    'client_tools': [client_tools, 'size'],
    'c_api': [c_api_sources, 'size'],
    'core_root': [core_root, 'size_with_exceptions'],
    # An object of its own, as it names all parts.
    'built_parts': [files('parts/built_parts.cc'), 'size'],
  }
  if unit[0].length() > 0
    library = static_library('pipit_' + name, unit[0], kwargs: get_variable('for_' + unit[1]),
      dependencies: [server_needs, libcrypt, libmd, sodium, shared_pch['server'][unit[1]]])
    if name in ['client_tools', 'c_api']
      library_only_libs += library
    else
      server_libs += library
    endif
  endif
endforeach
subdir('process')
server_without_tls = declare_dependency(link_with: [process_lib, process_platform_libs, server_libs],
  include_directories: [build_root, public_headers],
  dependencies: [protocol, transport_without_tls, router, threads])
server = declare_dependency(link_with: library_only_libs, dependencies: [server_without_tls, tls_of_library])
