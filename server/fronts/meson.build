sources = files('front.cc', 'front_list.cc', 'fronts.cc', 'origins.cc')
server_libs += static_library('pipit_fronts', sources, kwargs: for_size,
  dependencies: server_needs)
subdir('history')
