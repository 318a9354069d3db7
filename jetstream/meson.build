# JetStream reaches the server only through runtime/host.h; the store and the streams come on top of it.
jetstream = declare_dependency(dependencies: budget)
if not has_part['jetstream']
  subdir_done()
endif
subdir('store')
subdir('archive')
# Each list is compiled as one unit. These two are built for speed: messages on their way into streams, and out of them.
js_writing = []
js_reading = []
# These two are built for size. `js_requests` has the API, and the files of fast folders that run once or on request.
js_cold = []
js_requests = files('jetstream.cc', 'manager.cc')
foreach folder : ['runtime', 'config', 'formats', 'setup', 'read', 'consumer', 'schedule', 'stream', 'follow',
                  'transfer', 'api']
  subdir(folder)
endforeach
jetstream_needs = [protocol, store, archive]
jetstream_libs = []
foreach name, unit : {'writing': [js_writing, 'speed'], 'reading': [js_reading, 'speed'],
                      'requests': [js_requests, 'size'], 'cold': [js_cold, 'size'],
                      'storage': [files('storage.cc'), 'size_with_exceptions']}
  jetstream_libs += static_library('pipit_jetstream_' + name, unit[0], cpp_args: '-Wconversion',
    kwargs: get_variable('for_' + unit[1]), dependencies: [jetstream_needs, simdjson, shared_pch['jetstream'][unit[1]]])
endforeach
jetstream = declare_dependency(link_with: jetstream_libs, include_directories: [build_root, public_headers],
  dependencies: jetstream_needs)
