core_fast += files('identity.cc', 'nkey.cc')
