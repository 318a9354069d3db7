core_fast += files('doorbell.cc', 'mailbox.cc')
