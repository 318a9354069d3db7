nats_fast += files('connection.cc', 'connection_verbs.cc')
