// Stores: a server's file store and memory store, with their internal streams. All accounts share
// them, so a stream's name in a store is "ACCOUNT NAME".
#pragma once
#include <string>
#include <string_view>

#include "jetstream/config/internal_streams.h"
#include "jetstream/config/standing_streams.h"
#include "jetstream/config/stored_streams.h"
#include "jetstream/store/memory/memory_store.h"
#include "jetstream/store/store.h"

namespace pipit::js {

struct Stores {
  Stores(store::Store& on_disk, store::MemoryStore& in_memory)
      : file(on_disk), memory(in_memory), file_internal(on_disk), memory_internal(in_memory) {}

  store::Store& file;
  store::MemoryStore& memory;
  InternalStreams file_internal, memory_internal;
  StoredStreams file_streams{file, file_internal};
  ReservedBytes reserved;  // bytes reserved by all accounts' streams
};

// The parts of a stream's name in a store. The account is empty if it is not a client's stream.
struct StoredName {
  std::string_view account, stream;
};
// An account's name may contain spaces, but a stream's name may not.
inline StoredName read_stored_name(std::string_view name) {
  const size_t blank = name.rfind(' ');
  if (blank == name.npos) return {{}, name};
  return {name.substr(0, blank), name.substr(blank + 1)};
}
inline std::string stored_name(std::string_view account, std::string_view stream) {
  return std::string(account) + ' ' + std::string(stream);
}

}  // namespace pipit::js
