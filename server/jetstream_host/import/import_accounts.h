// Finds the accounts that the streams of an import go to: those of the same name.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"
#include "server/jetstream_host/import/nats_store.h"

namespace pipit {

// Makes `options` those of a server that only takes streams: no logins, and no limits of accounts but those of
// JetStream. In operator mode, where accounts come with JWTs, every account of `streams` is there.
void open_accounts(Options& options, const std::vector<NatsStream>& streams);

// Says what `options` lack for streams of `account`, and what to add; empty: nothing.
std::string missing_account(const Options& options, const std::string& account);

}  // namespace pipit
