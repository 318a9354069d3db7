js_reading += files('direct_answer.cc', 'direct_read.cc', 'direct_request.cc', 'message_lookup.cc', 'range_search.cc')
js_requests += files('displacing_subjects.cc', 'history_read.cc', 'latest_read.cc')
