# History reads it, also on a server that is no front.
if has_part['history']
  web_cold += files('origins.cc')
endif
if has_part['fronts']
  web_cold += files('front.cc', 'front_list.cc', 'fronts.cc')
endif
subdir('history')
