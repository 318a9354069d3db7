js_cold += files('dropped_copies.cc', 'worker_pool.cc')
