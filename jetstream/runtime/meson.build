js_cold += files('worker_pool.cc')
