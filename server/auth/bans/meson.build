core_cold += files('ban.cc', 'ban_request.cc', 'ban_table.cc', 'bans.cc')
