// ObjectStoreState: what an ObjectStore, its copies and their transfers share. Any thread.
#pragma once
#include <chrono>
#include <cstddef>
#include <functional>
#include <string_view>

#include "pipit/jetstream.h"
#include "pipit/key_value.h"
#include "pipit/object_store.h"
#include "server/client/client_link.h"
#include "server/client/object_store/store_format.h"
#include "transport/worker_pool.h"

namespace pipit {

struct ObjectStoreState {
  static constexpr size_t kFileThreads = 2;

  ObjectStoreState(const JetStream& streams, const StreamConfig& config);
  // Returns a callback that opens a stream as an object store, and passes it to `then`.
  static JetStream::OnStream opening(const JetStream& js,
                                     std::function<void(Result<ObjectStore>)> then);

  JetStream js;
  ClientLink& link;  // `js` owns it
  const std::chrono::milliseconds timeout;
  const StoreLayout layout;
  // The descriptions are stored like the values of a bucket, so a watch of that bucket reports them.
  KeyValue descriptions;
  // Declared last, because its tasks use `link`. They must not own this state: a thread cannot join
  // itself.
  net::WorkerPool file_threads{kFileThreads};
};

}  // namespace pipit
