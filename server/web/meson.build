server_cold += files('http_text.cc')
