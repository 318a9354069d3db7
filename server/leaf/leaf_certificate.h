// `verify_and_map` in the `tls` block of `leafnodes`: a leaf node is the user whom its certificate names.
#pragma once
#include <string_view>

#include "protocol/connect_info.h"
#include "server/broker/settings.h"

namespace pipit {

// Replaces the user of `shown` if the settings ask for that. The judges then check the password of this user, if he has one.
// `certificate`: as DER; empty: it showed none. False: the leaf node must not log in. Any thread.
bool name_by_certificate(const Settings& settings, Wire wire, std::string_view certificate,
                         proto::Connect& shown);

}  // namespace pipit
