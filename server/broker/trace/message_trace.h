// MessageTrace: records what happens to one message, and publishes that to the subject named in its
// headers. The delivering reactors add events in any order, and the last one to finish causes the
// trace to be sent. If events do not fit, the trace ends with their number.
//
// Any thread. Each slab that holds the message keeps the trace alive, as does each pending
// contributor.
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
  // How the message entered the server.
  struct Ingress {
    Account* account = nullptr;
    Origin publisher;
    std::string_view client;  // the publisher's name
    std::string_view subject, headers;
    size_t size = 0;               // of headers and payload
    std::string_view destination;  // of the trace, in `account`
    bool only = false;             // the message is not to be delivered
    std::string_view error = {};   // why it is refused
  };
  // A subscriber, with an error text if it does not receive the message.
  struct Egress {
    uint64_t cid = 0;  // 0: it has disconnected, so the rest is unknown
    std::string client, subscription, queue;
    std::string_view error;
  };

  // The creator must call done().
  MessageTrace(Broker& broker, const Ingress& from);
  // A copy of the message with these headers, in a slab from which of() finds the trace.
  Named hold(const proto::Message& message, std::string_view headers);
  static MessageTrace& of(const net::SlabRef& slab) {
    return **static_cast<const Ref*>(slab.get()->foreign.context);
  }

  bool only() const { return only_; }
  const std::string& destination() const { return destination_; }

  void mapped(std::string_view to);
  // Records that a stream or service import carries the message into another account.
  void exported(const Account& to, std::string_view subject);
  void imported(const Account& to, std::string_view from, std::string_view subject);
  void delivered(const Account& to, const Egress& egress);
  // `subject` is empty for a refused message, and `error` is empty for any other.
  void stored(std::string_view stream, std::string_view subject, bool no_interest,
              std::string_view error);

  // Makes the trace end the publisher's Pause::trace when it is sent. Call it before done().
  void hold_publisher() { publisher_waits_ = true; }
  // Registers another contributor, which must call done().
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
  std::string events_;   // JSON, a comma before each; guarded like the next member
  size_t left_out_ = 0;  // events that did not fit
  std::atomic<uint32_t> waiting_{1};
};

}  // namespace pipit
