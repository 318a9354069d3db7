// The files of the server itself, which WebsocketOptions::files never serves.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"

namespace pipit::static_files {

// The paths of the configuration with its includes, of keys and credentials, of bans, of JWTs, of the log, and of the
// store. Some may not exist. `store_folder` is Broker::store_folder. Does not touch the disk.
std::vector<std::string> private_files(const Options& options, const std::string& store_folder);

}  // namespace pipit::static_files
