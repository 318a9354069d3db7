// Operator mode of a server: its accounts come from JWTs, and change while it runs.
#pragma once
#include <string>

#include "pipit/result.h"

namespace pipit {

struct Broker;

// Makes Logins::claims, if the options name operators. Errc::io: the directory of the resolver cannot be used.
// Before the reactors run.
Result<void> begin_operator_mode(Broker& broker);
// [any thread] Has the resolver asked for an account that the server needs although none of its users has come. Does nothing
// outside of operator mode.
void fetch_account(Broker& broker, const std::string& account);
// [any thread] A link of the system account to a hub has begun: asks for the JWTs that have changed meanwhile. Does nothing
// outside of operator mode.
void catch_up_with_hub(Broker& broker);

}  // namespace pipit
