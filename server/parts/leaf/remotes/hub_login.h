// The login of this server at a hub.
#pragma once
#include <string>

#include "pipit/leafnodes.h"
#include "server/dial/dialer.h"

namespace pipit {

struct Account;
struct Broker;
struct Settings;

// Appends the CONNECT for the hub to `out`. If `remote` has credentials or a key, it contains a signature of the hub's
// nonce. Returns an error text, or an empty string. It may read a file, so no reactor may call it.
std::string say_hello(const Broker& broker, const Settings& settings, const Account& account,
                      const LeafRemote& remote, const Dialed& hub, std::string& out);

}  // namespace pipit
