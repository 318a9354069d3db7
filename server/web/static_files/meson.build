if has_part['http']
  web_cold += files('file_answer.cc', 'file_download.cc', 'private_files.cc')
endif
