# What web applications use: safe senders, history, presence, bans and files.
if not get_option('websocket') or not get_option('jetstream')
  subdir_done()
endif
