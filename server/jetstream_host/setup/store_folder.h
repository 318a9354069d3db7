// Finds the store below the configured `store_dir`:
//
//   store_dir/jetstream/pipit/*.seg     the usual place, in which a new store is created
//   store_dir/pipit/*.seg               if `store_dir` was copied from /varz or the log, which show
//                                       the folder `jetstream` itself
#pragma once
#include <string>

#include "pipit/options.h"

namespace pipit {

// Whether the files of a store lie directly in `folder`.
bool is_store_folder(const std::string& folder);

// Whether the store in `folder` holds a stream, or has ever held one. True as well if it cannot be read. Changes nothing.
bool is_used_store(const std::string& folder);

// The parent folder of the store: `store_dir` itself if it has a store and `store_dir`/jetstream has no stream, else
// `store_dir`/jetstream. Reads a store only if both exist, and changes none.
std::string find_jetstream_folder(const std::string& store_dir);

// "nats" in the folder for temporary files, as for nats-server; with a JetStream domain, "nats-<domain>".
std::string own_store_dir(std::string domain);

// The `store_dir` of a server that has none: own_store_dir(), unless that does not exist and "nats" has streams; then
// "nats". Whether a server runs there does not matter.
std::string default_store_dir(const std::string& domain);

// find_jetstream_folder() of the configured or the default `store_dir`. kNoDisk stays as it is.
std::string jetstream_folder_of(const JetStreamOptions& options);

}  // namespace pipit
