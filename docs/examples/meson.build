# Each is a program as an embedder writes it: public headers only. tests/examples runs them.
examples = {}
example_needs = {'hello_embed': [], 'game_loop': [], 'uv_host': [libuv]}
if not windows
  example_needs += {'web_port': []}
endif
if get_option('jetstream')
  example_needs += {'job_queue': [], 'lamps': [], 'mail_service': []}
  if get_option('websocket') and cxx.has_header('asio.hpp')
    example_needs += {'notes': []}
  endif
endif
foreach name, needs : example_needs
  examples += {name: executable(name, name + '.cc', dependencies: [server] + needs, cpp_args: coroutine_args)}
endforeach
