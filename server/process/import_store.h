// `pipit import DIR [--nats_config FILE] [OPTION...]`: copies the streams of a nats-server that has stopped into
// Pipit's store.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"

namespace pipit {

struct ImportSource {
  std::string folder;  // the store_dir of that nats-server, or the folder jetstream in it
  std::string
      nats_config;  // its configuration, for the key of an encrypted store; empty: none is given
};

// Imports each stream into the store of `options`, and prints a line for it. Returns the exit code:
// 0 if all were imported, 1 if data is missing, 2 if the import could not begin.
int import_store(const std::string& program, const ImportSource& source, Options options);

}  // namespace pipit
