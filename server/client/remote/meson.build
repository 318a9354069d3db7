client_fast += files('remote_client.cc', 'remote_messages.cc', 'server_connection.cc')
client_cold += files('client_login.cc', 'connect.cc', 'reconnector.cc', 'server_pool.cc')
