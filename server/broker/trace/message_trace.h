// MessageTrace: what becomes of one message, told by a message to the subject that its headers name. Reactors
// that deliver the message add what they do, in any order. The trace is sent by the last one that is done. It ends
// with the number of events that it has no room for.
//
// Any thread. Each slab that holds the message keeps it alive, and so does whoever still has to add something.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "protocol/message.h"
#include "server/buffers/held_message.h"
#include "server/threads/mailbox.h"
#include "transport/slab.h"

namespace pipit {

struct Account;
struct Broker;

class MessageTrace : public std::enable_shared_from_this<MessageTrace> {
 public:
  using Ref = std::shared_ptr<MessageTrace>;
  using Named = HeldMessage;
  // How the message came.
  struct Ingress {
    Account* account = nullptr;
    Origin publisher;
    std::string_view client;  // its name
    std::string_view subject, headers;
    size_t size = 0;               // of headers and payload
    std::string_view destination;  // of the trace, in `account`
    bool only = false;             // the message is not to be delivered
    std::string_view error = {};   // why it is refused
  };
  // A subscriber, and why it does not get the message; empty: it does.
  struct Egress {
    uint64_t cid = 0;  // 0: it has gone, and the rest is not known
    std::string client, subscription, queue;
    std::string_view error;
  };

  // Whoever makes it calls done() in the end.
  MessageTrace(Broker& broker, const Ingress& from);
  // A copy of the message with these headers, in a slab from which of() finds the trace.
  Named hold(const proto::Message& message, std::string_view headers);
  static MessageTrace& of(const net::SlabRef& slab) {
    return **static_cast<const Ref*>(slab.get()->foreign.context);
  }

  bool only() const { return only_; }
  const std::string& destination() const { return destination_; }

  void mapped(std::string_view to);
  // A stream or a service brings it to another account.
  void exported(const Account& to, std::string_view subject);
  void imported(const Account& to, std::string_view from, std::string_view subject);
  void delivered(const Account& to, const Egress& egress);
  // Empty: `subject` of a message that is refused, `error` of any other.
  void stored(std::string_view stream, std::string_view subject, bool no_interest,
              std::string_view error);

  // Pause::trace is to be ended. Before done().
  void hold_publisher() { publisher_waits_ = true; }
  // Somebody more will add something, and call done() when that is done.
  void expect() { waiting_.fetch_add(1, std::memory_order_relaxed); }
  void done();

 private:
  void add(const std::string& event);
  void send();  // [reactor 0]

  Broker& broker_;
  Account& account_;
  const Origin publisher_;
  const std::string destination_;
  const bool only_;
  const std::string headers_;  // JSON
  const size_t size_;          // of the message
  bool publisher_waits_ = false;
  std::mutex mutex_;
  std::string events_;   // JSON, each behind a comma; under the mutex, as the next
  size_t left_out_ = 0;  // events, as the trace would be too large
  std::atomic<uint32_t> waiting_{1};
};

}  // namespace pipit
