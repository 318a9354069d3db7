client_tools += files('content.cc', 'download.cc', 'object_store.cc', 'store_format.cc', 'transfer.cc', 'upload.cc')
