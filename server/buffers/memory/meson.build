core_cold += files('ledger.cc')
