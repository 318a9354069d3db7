// Which sites may ask for the page and its figures, and who may connect to /nats of the monitoring port, the
// WebSocket by which the page shows and sends messages.
//
// Whoever reaches the monitoring port must not read messages by that alone. So a client has to log in there as a user
// of the server; no_auth_user does not count. Where the server has no users, only programs on its own machine are let
// in, and only by an address or as localhost: no other site gets in by a name that it has pointed here.
#pragma once
#include <string>

#include "transport/byte_stream.h"
#include "transport/http/head.h"
#include "transport/ws_handshake.h"

namespace pipit {

struct Broker;
struct Options;

// Which pages may connect: this one.
net::WsHandshakeRules page_handshake_rules(const Options& options);
// True if a browser sends the request for a page of another site. A link that a person follows from there is no such
// request, because that site does not get the answer.
bool is_from_other_site(const Options& options, const net::HttpHead& head);
// Why a browser gets no figures by the name that it uses for this server; empty: it gets them. A site that points a
// name of its own here (DNS rebinding) is the page's origin for the browser, so only the name gives it away.
std::string fault_of_host_name(const Options& options, const net::HttpHead& head);
// Why a request is refused; empty: it may become a client. [reactor 0]
std::string fault_of_page_client(const Broker& broker, const net::HttpHead& head,
                                 const net::PeerAddress& peer);

}  // namespace pipit
