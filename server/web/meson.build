if has_part['http'] or has_part['history']
  web_cold += files('message_json.cc')
endif
if has_part['http']
  web_cold += files('http_text.cc')
endif
