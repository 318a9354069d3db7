// Stores: where the streams of a server are, on disk and in memory, with what JetStream keeps there
// besides messages. All accounts share them: a stream is called "ACCOUNT NAME" there.
#pragma once
#include <string>
#include <string_view>

#include "jetstream/config/internal_streams.h"
#include "jetstream/config/standing_streams.h"
#include "jetstream/config/stored_streams.h"
#include "jetstream/store/memory_store.h"
#include "jetstream/store/store.h"

namespace pipit::js {

struct Stores {
  Stores(store::Store& on_disk, store::MemoryStore& in_memory)
      : file(on_disk), memory(in_memory), file_internal(on_disk), memory_internal(in_memory) {}

  store::Store& file;
  store::MemoryStore& memory;
  InternalStreams file_internal, memory_internal;
  StoredStreams file_streams{file, file_internal};
  ReservedBytes reserved;  // by the streams of all accounts
};

// The name of a stream in a store, taken apart. No account: it is none of a client's.
struct StoredName {
  std::string_view account, stream;
};
// No stream has a blank in its name; an account may.
inline StoredName read_stored_name(std::string_view name) {
  const size_t blank = name.rfind(' ');
  if (blank == name.npos) return {{}, name};
  return {name.substr(0, blank), name.substr(blank + 1)};
}
inline std::string stored_name(std::string_view account, std::string_view stream) {
  return std::string(account) + ' ' + std::string(stream);
}

}  // namespace pipit::js
