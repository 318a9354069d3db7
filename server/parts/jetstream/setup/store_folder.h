// Finds the store below the configured `store_dir`:
//
//   store_dir/jetstream/pipit/*.seg     the usual place, in which a new store is created
//   store_dir/pipit/*.seg               if `store_dir` was copied from /varz or the log, which show
//                                       the folder `jetstream` itself
#pragma once
#include <string>

#include "pipit/result.h"

namespace pipit {

struct Broker;

// Whether the files of a store lie directly in `folder`.
bool is_store_folder(const std::string& folder);

// Whether the store in `folder` holds a stream, or has ever held one. True as well if it cannot be read. Changes nothing.
bool is_used_store(const std::string& folder);

// The parent folder of the store: `store_dir` itself if it has a store and `store_dir`/jetstream has no stream, else
// `store_dir`/jetstream. Reads a store only if both exist, and changes none. kNoDisk stays as it is.
std::string find_jetstream_folder(const std::string& store_dir);

// Whether Pipit's store below `store_dir` has a client's stream. True as well if it cannot be read.
bool has_pipit_streams(const std::string& store_dir);

// A place for the stores of servers that have no `store_dir`.
struct StorePlace {
  std::string common;  // the `store_dir` without a JetStream domain
  std::string parent;  // of the folders "nats-<domain>"

  // nats-server's: "nats" in $TMPDIR or else /tmp, whether that folder exists or not. On Windows, in the system's temporary folder.
  static StorePlace temporary();
  // What Pipit 0.8 and earlier used instead. It also follows TMP, TEMP and TEMPDIR, and replaces a missing folder with /tmp.
  static StorePlace former_temporary();

  // The folder of `domain`, or `common` if that is empty.
  std::string own(std::string domain) const;
  // own(), unless that does not exist and `common` has Pipit's streams. Whether a server runs there does not matter.
  std::string store_dir(const std::string& domain) const;
};

// The configured `store_dir`, or else the default of the `pipit` binary.
const std::string& store_dir_of(const Broker& broker);

// Errc::invalid_config if JetStream is enabled and store_dir_of() is empty.
Result<void> require_store_dir(const Broker& broker);

}  // namespace pipit
