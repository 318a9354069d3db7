if has_part['fronts']
  web_cold += files('ban_bucket.cc', 'ban_reader.cc', 'ban_upkeep.cc', 'front_bans.cc')
endif
