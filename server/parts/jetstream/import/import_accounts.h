// Maps imported streams to the accounts with the same names.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"
#include "server/parts/jetstream/import/nats_store.h"

namespace pipit {

// Configures a server that only imports: it has no logins, and only JetStream's account limits. In
// operator mode, it creates every account of `streams`.
void open_accounts(Options& options, const std::vector<NatsStream>& streams);

// Returns an error text with a remedy if `options` cannot store streams of `account`, or an empty
// string.
std::string missing_account(const Options& options, const std::string& account);

}  // namespace pipit
