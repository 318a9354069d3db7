// pipit/sync_subscription.h -- a subscription that the program reads on its own threads.
//
//   auto rows = client.subscribe_sync("rows").value();
//   if (auto row = rows.next(1s)) database.insert(row->payload);
//
// Messages wait in a bounded queue, so the reader may block without delaying the server or any
// publisher. A full queue drops new messages and reports that to the client's `on_error`; it never
// closes the client. Any number of threads may share a subscription; each message goes to one of them.
#pragma once
#include <pipit/abi.h>
#include <pipit/export.h>
#include <pipit/message.h>
#include <pipit/result.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>

namespace pipit {

class Client;
class ClientLink;
class FeedQueue;
struct SubscriptionState;

// The destructor closes the subscription. It may outlive its client and the server.
class PIPIT_API SyncSubscription {
 public:
  SyncSubscription() noexcept = default;
  SyncSubscription(SyncSubscription&& other) noexcept = default;
  SyncSubscription& operator=(SyncSubscription&& other) noexcept;
  ~SyncSubscription();

  // Waits for the next message. The subscription continues after these errors:
  //   timeout           no message arrived in time
  //   slow_consumer     messages were dropped; the text has their number
  //   invalid_argument  called in a callback or on the client's home thread, which must not wait
  // These errors are final, and follow the last queued message:
  //   closed            the subscription was drained or closed, or its client was closed
  //   denied            the server has refused or removed the subscription; `on_error` gets the reason
  // "No responders" arrives as an empty message whose status() is "503".
  Result<Message> next(std::chrono::milliseconds timeout) noexcept;
  // Never waits, so any thread or callback may call it. Errc::timeout: the queue is empty.
  Result<Message> try_next() noexcept { return next(std::chrono::milliseconds(0)); }

  size_t pending() const noexcept;        // messages in the queue
  size_t pending_bytes() const noexcept;  // their size, as in FeedLimits
  uint64_t dropped() const noexcept;      // messages dropped since the subscription began

  // Unsubscribes without waiting. next() returns the messages that have arrived, and then Errc::closed.
  Result<void> drain() noexcept;
  // Unsubscribes and discards the queued messages. Threads that wait in next() get Errc::closed.
  void close() noexcept;

 private:
  friend class Client;
  std::shared_ptr<ClientLink> link_;
  std::shared_ptr<SubscriptionState> state_;
  std::shared_ptr<FeedQueue> queue_;
};

}  // namespace pipit
