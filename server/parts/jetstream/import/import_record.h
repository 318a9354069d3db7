// The file `imported` in Pipit's store, which has a digest of each stream of nats-server as it was imported. The digests
// are of contents and not of times, so they also fit a copy of the folder. The calls wait for the disk.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "pipit/result.h"
#include "server/parts/jetstream/import/nats_store.h"

namespace pipit {

// `store`: the folder of the store's files.
Result<void> write_import_record(const std::string& store, const std::vector<NatsStream>& streams);

// The full names of those `streams` that are new or have changed since. Streams whose files cannot be read are left out.
// nullopt: the store has no record.
std::optional<std::vector<std::string>> changed_since_import(
    const std::string& store, const std::vector<NatsStream>& streams);

}  // namespace pipit
