# A program that uses Pipit: installed, or as a subproject where it is in subprojects/.
project('consumer', 'cpp', default_options: ['cpp_std=c++20'])
pipit = dependency('pipit',
  default_options: ['default_library=shared', 'tls=disabled', 'websocket=false',
                    'deflate=disabled', 'bcrypt=disabled', 'nkeys=disabled', 'mqtt=disabled',
                    'jetstream=false'])
executable('consumer', 'program.cc', dependencies: pipit)
