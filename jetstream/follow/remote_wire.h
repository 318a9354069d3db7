// RemoteWire: how a mirror or a source speaks with the API that has its origin: requests, their answers, and what the
// origin's consumer delivers. All of it passes through the reactor of the copying stream.
//
// Messages wait here until the follower takes them. Flow control bounds how many that are: the origin stops until the
// follower has said that it stored them. An origin that goes on all the same loses what exceeds kMostBytes, and has to
// deliver it again.
//
// Threads. Followers' threads call it, one at a time; messages arrive on the reactor.
#pragma once
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/runtime/host.h"
#include "jetstream/store/store.h"
#include "jetstream/stream/homes.h"
#include "protocol/link_deadline.h"
#include "protocol/link_watch.h"

namespace pipit::js {

class RemoteWire final : public std::enable_shared_from_this<RemoteWire> {
 public:
  struct Arrival {
    enum class Kind : uint8_t { message, flow_request, heartbeat };
    Kind kind = Kind::message;
    store::StoredMessage message;  // with the origin's sequence and time
    uint64_t consumer_seq = 0;     // of a heartbeat: the last that was delivered; 0: not said
    uint64_t pending = 0;          // messages that the origin has behind this one
    std::string reply;             // where to say how much is stored, or that this message is
  };
  struct Answer {
    std::string headers, body;
  };
  // nats-server sends at most 32 MiB before it waits for an answer.
  static constexpr size_t kMostBytes = 128u << 20;

  // `home`: the reactor of the copying stream. `wake` is called when something has arrived. Arrivals beyond
  // `max_bytes` are dropped. [any thread]
  RemoteWire(Homes& homes, size_t home, std::function<void()> wake, size_t max_bytes)
      : homes_(homes), home_(home), max_bytes_(max_bytes), wake_(std::move(wake)) {}

  // Sends a request, whose answer comes by take_answer(). What was asked before is forgotten. False: nobody listens to
  // that API now.
  bool ask(const std::string& subject, const std::string& reply, const std::string& headers,
           const std::string& body);
  std::optional<Answer> take_answer();
  // Does anybody listen to `subject`?
  bool is_heard(const std::string& subject);
  // These two apply to the leaf links that a request on `subject` crosses.
  LinkProbe send_probe(const std::string& subject);
  void watch_links(const std::string& subject, const std::shared_ptr<LinkWatch>& watch);
  // From now on what is delivered to `subject` arrives here, and nothing else does. With `acks` each message comes with
  // the subject that acknowledges it.
  void listen(const std::string& subject, bool acks = false);
  // The oldest arrival; nothing: there is none.
  std::optional<Arrival> take();
  bool has_arrivals() const;
  // When something was last delivered, by the number of deliveries so far.
  uint64_t deliveries() const;
  void send(const std::string& subject, const std::string& headers);
  // [any thread] Nothing arrives any more. Sends a last request, unless `subject` is empty.
  void close(const std::string& subject);

 private:
  struct Answers final : Receiver {
    explicit Answers(RemoteWire& wire) : wire_(wire) {}
    bool receive(const HostMessage& message) override;
    RemoteWire& wire_;
  };
  struct Deliveries final : Receiver {
    explicit Deliveries(RemoteWire& wire) : wire_(wire) {}
    bool receive(const HostMessage& message) override;
    RemoteWire& wire_;
  };
  static void end(Host& host, Host::Subscription& subscription);
  // Runs `task` on the reactor and waits for it, unless the reactor has closed.
  void on_reactor(std::function<void(RemoteWire&, Host&)> task);

  Homes& homes_;
  const size_t home_, max_bytes_;
  const std::function<void()> wake_;
  // Of the reactor:
  Answers answers_{*this};
  Deliveries deliveries_{*this};
  Host::Subscription answers_to_ = 0, deliveries_to_ = 0;
  bool acks_ = false;

  mutable std::mutex mutex_;  // of what follows
  std::optional<Answer> answer_;
  std::deque<Arrival> arrived_;
  size_t bytes_ = 0;  // of arrived_
  uint64_t count_ = 0;
};

}  // namespace pipit::js
