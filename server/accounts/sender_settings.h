// Finds the ports and accounts for which Options enable the header Pipit-User. Pure.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"
#include "server/accounts/front_accounts.h"
#include "server/accounts/way_in.h"

namespace pipit {

// Whether the port writes the header for all clients that come this way. The setting of the block `websocket` or `mqtt` also
// applies to further listeners of that protocol.
bool port_names_senders(const Options& options, WayIn way);

// The accounts that have a client for which the server writes the header, or one that is trusted with it.
struct SenderAccounts {
  bool all = false;  // such a client may log in to any account
  std::vector<std::string> names;
  FrontAccounts fronts;  // these are among `names`

  static SenderAccounts of(const Options& options);
};

}  // namespace pipit
