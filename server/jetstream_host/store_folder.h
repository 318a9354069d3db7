// Finds the store below the configured `store_dir`:
//
//   store_dir/jetstream/pipit/*.seg     the usual place, in which a new store is created
//   store_dir/pipit/*.seg               if `store_dir` was copied from /varz or the log, which show
//                                       the folder `jetstream` itself
#pragma once
#include <string>

namespace pipit {

// The parent folder of the store: `store_dir` itself if it has a store and `store_dir`/jetstream has no stream, else
// `store_dir`/jetstream. Reads a store only if both exist, and changes none.
std::string find_jetstream_folder(const std::string& store_dir);

// The `store_dir` of a server that has none: "nats" in the folder for temporary files, as for nats-server. With a JetStream
// domain it is "nats-<domain>", unless that does not exist and "nats" has streams. Whether a server runs there does not matter.
std::string default_store_dir(std::string domain);

}  // namespace pipit
