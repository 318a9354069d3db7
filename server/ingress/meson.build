sources = files('address_slot.cc', 'admission.cc', 'admission_bans.cc', 'admission_rate.cc', 'handshake.cc', 'ingress.cc',
  'listener.cc', 'remote_endpoint.cc')
server_libs += static_library('pipit_ingress', sources, kwargs: for_size,
  dependencies: server_needs)
# Every message passes SocketClient, so it is built for speed, together with the NATS protocol.
socket_client_sources = files('socket_client.cc', 'traced_payload.cc')
