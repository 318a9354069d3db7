sources = files('content.cc', 'download.cc', 'object_store.cc', 'store_format.cc', 'transfer.cc', 'upload.cc')
if not get_option('jetstream')
  sources = files('object_store_absent.cc')
endif
server_libs += static_library('pipit_object_store', sources, kwargs: for_size,
  dependencies: server_needs)
