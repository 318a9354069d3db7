// Operator mode of a server: its accounts come from JWTs, and change while it runs.
#pragma once
#include <memory>
#include <string>

#include "pipit/result.h"

namespace pipit {

struct Broker;
class ClaimsService;

// Makes Broker::claims, if the options name operators. Errc::io: the directory of the resolver cannot be used.
// Before the reactors run.
Result<void> begin_operator_mode(Broker& broker);
// [any thread] Has the resolver asked for an account that the server needs although none of its users has come. Does nothing
// outside of operator mode.
void fetch_account(Broker& broker, const std::string& account);
// Takes the requests about JWTs in the system account from now on; null without operators. Before the reactors run.
std::shared_ptr<ClaimsService> open_claims_service(Broker& broker);

}  // namespace pipit
