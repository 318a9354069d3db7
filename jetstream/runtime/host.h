// Host: what JetStream asks of the server that it runs in, one for each reactor. The server
// implements it; JetStream includes nothing of server/ or transport/.
//
// Threads. Every call is made on the host's reactor (or before the reactors run); every callback
// comes there. A Guest is what JetStream keeps on a reactor; it outlives the host.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/peer_time.h"

namespace pipit {
class WatchedLink;
}

namespace pipit::js {

class PublishReport;
class PublishResults;

// One message as the broker saw it. Views end with the call.
struct HostMessage {
  std::string_view subject = {};
  std::string_view reply = {};
  std::string_view headers = {};  // the whole block, empty if there is none
  std::string_view payload = {};
  // Set when JetStream publishes: the subscribers of this subject get the message, under its own subject. Also set when
  // a consumer's message is delivered that an import has renamed: a stream stores it under this subject.
  std::string_view to = {};
  // Set when a message is delivered: its publisher, by a number of the broker, for Host::describe().
  uint64_t from = 0;
  // A request that the server has made for itself, and not for a client. Of the messages that JetStream publishes, only
  // these reach an API.
  bool by_server = false;
  // With `to`: only another server can check the permit of this delivery, so the clients of this one do not get it.
  bool only_by_links = false;
  // Set when a message is delivered that another server has passed on.
  bool by_link = false;
  bool is_pulled = false, literal_inbox = false;  // as in proto::Message
  // Set when a message is delivered that MQTT sessions may want: see publish_results.h.
  PublishReport* report = nullptr;
  // Set when a client's or link's message with a reply subject is delivered while the server is about to close that sender. If it is
  // a new request, the receiver takes it and does nothing, so that its sender can safely repeat it.
  bool is_late = false;
  bool is_republished = false;  // as in proto::Message
  // Set when MQTT's copy of a QoS 2 message is delivered: the bytes that the storage limits ignore. See mqtt::kIgnoredBytesMark.
  uint64_t ignored_bytes = 0;
  // Set by a stream that stores a republished message: see expiry_of_republished().
  int64_t republished_expires_ns = 0;

  size_t size() const { return subject.size() + reply.size() + headers.size() + payload.size(); }
};

// Whom a subscription is for.
class Receiver {
 public:
  virtual ~Receiver() = default;
  // A message for it, straight from the publisher's read: nothing was copied. It may publish (that
  // waits its turn), but not subscribe or unsubscribe. False: not taken; whoever asked with a reply
  // may learn that there are no responders.
  virtual bool receive(const HostMessage& message) = 0;

  // True for the stream of an outbox, to which the host does not pass all messages.
  virtual bool is_outbox() const { return false; }

  // For a trace: how a stream judges a message.
  struct Outcome {
    std::string stream, subject;  // no subject: it was refused by its headers
    bool no_interest = false;     // nobody wants it, so it is not kept
    std::string error;
  };
  using Tell = std::function<void(const Outcome&)>;
  // receive() of a message that is traced; with `only` nothing is done with it. A stream calls `tell` once, maybe
  // later. Others do not.
  virtual bool receive_traced(const HostMessage& message, bool only,
                              [[maybe_unused]] const Tell& tell) {
    return only || receive(message);
  }
};

// The host's number for something that consumers wait for, such as a client with too many bytes pending.
using Bottleneck = uint64_t;
// While this one has no room, no consumer of the host can deliver.
inline constexpr Bottleneck kSharedBottleneck = 0;

class Guest {
 public:
  virtual ~Guest() = default;
  // Late in every turn of the reactor: answers for what this turn brought, what is due.
  virtual void turn() = 0;
  // The time of Host::wake_at() has come, or the system's clock was set; turn() follows.
  virtual void alarm() {}
  // A bottleneck from Host::is_backed_up() may have room again; turn() follows.
  virtual void has_room([[maybe_unused]] Bottleneck bottleneck) {}
  // The server is about to close its clients: those who wait for an answer get one.
  virtual void server_stops() {}
  // The last call: the reactor closes, the host is gone when this returns.
  virtual void closed() = 0;
};

class Host {
 public:
  using Subscription = uint64_t;
  static constexpr int64_t kRecheckNs = 100'000'000;  // see is_backed_up()

  virtual ~Host() = default;
  // Publishes from the server itself, in order with earlier calls. Everything is copied.
  virtual void publish(const HostMessage& message) = 0;
  // True while messages of publish() wait in the host, because a subscriber has made it pause.
  virtual bool has_unsent() const { return false; }
  // Only inside Receiver::receive(): whoever published that message pauses until JetStream::is_behind()
  // says no, on whatever reactor it lives.
  virtual void hold_back() {}
  // Messages to `subject` have to pause, as they wait for a slow line. Returns a number for this pause; 0: there is none.
  // Not inside Receiver::receive().
  virtual uint64_t pause_of([[maybe_unused]] std::string_view subject) { return 0; }
  // Whether the pause from pause_of() still lasts. The host does not report its end, so callers poll.
  virtual bool lasts([[maybe_unused]] uint64_t pause) { return false; }
  // True while a subscriber of `subject` has too many bytes pending, so consumers must not send to it. Always false
  // without a memory limit. It adds the causes to `bottlenecks`, each only once, and reports their end to Guest::has_room().
  // It does not report that the subscribers have changed, or that it has stopped waiting for an unresponsive reactor, so
  // callers also ask again after kRecheckNs. Not inside Receiver::receive().
  virtual bool is_backed_up([[maybe_unused]] std::string_view subject,
                            [[maybe_unused]] std::vector<Bottleneck>& bottlenecks) {
    return false;
  }
  // Does anybody listen to `subject`, at this moment? Not inside Receiver::receive().
  virtual bool has_interest(std::string_view subject) = 0;
  // The same for the inbox of a pull request with `literal_inbox`, where subscribers with wildcards only watch.
  virtual bool has_receiver(std::string_view inbox) { return has_interest(inbox); }
  // False if a message to `subject` stays on this server. Not inside Receiver::receive().
  virtual bool may_reach_link([[maybe_unused]] std::string_view subject) { return false; }
  // True if a subscription names `subject` without wildcards, and is in the queue group `group`, or in none if that is
  // empty. Other subscribers may only be watching the traffic.
  virtual bool has_literal_interest(std::string_view subject,
                                    [[maybe_unused]] std::string_view group) {
    return has_interest(subject);
  }
  // Calls `then` on this thread, now or later, with the sender of a message as a JSON object for advisories. The text
  // is empty if the sender is neither connected nor among the closed connections. Not inside Receiver::receive().
  virtual void describe([[maybe_unused]] uint64_t from, [[maybe_unused]] std::string_view headers,
                        const std::function<void(std::string)>& then) {
    then({});
  }
  // Calls `visit` later for each leaf link that a message on `subject` would cross, on that link's reactor.
  virtual void visit_links([[maybe_unused]] std::string_view subject,
                           [[maybe_unused]] const std::function<void(WatchedLink&)>& visit) {}
  // As any client would: the SUB is in effect when this returns. 0: not a valid subject.
  virtual Subscription subscribe(std::string_view subject, std::string_view queue,
                                 Receiver& receiver) = 0;
  // The same for messages that were published on this server. Leaf links neither announce nor serve the subscription.
  virtual Subscription subscribe_locally(std::string_view subject, Receiver& receiver) {
    return subscribe(subject, {}, receiver);
  }
  virtual void unsubscribe(Subscription subscription) = 0;
  // The guest's turn() comes by this time of the store's monotonic clock; 0: not before something
  // else happens. Replaces the time given before.
  virtual void wake_at(int64_t monotonic_ns) = 0;
  // The account's connection to its MQTT sessions; null if it cannot have any.
  virtual PublishResults* publish_results() { return nullptr; }
  // How many notes with CopyReason::assumed each stream keeps.
  virtual uint64_t max_assumed_notes() const { return 0; }
  // Decides the deadlines that wait for clients. It lives as long as the reactor.
  virtual const PeerTime& peer_time() const { return PeerTime::without_pauses(); }
};

// A reactor, as one account is given it.
struct Home {
  // [that reactor, or before it runs] Makes the host that serves `guest`. Called at most once.
  std::function<Host&(Guest& guest)> open;
  // [any thread] Runs something on the reactor, soon, and a turn after it. False: it has closed.
  // May be called as long as the reactors exist, also after the host has gone.
  std::function<bool(std::function<void()>)> post;
};

// The reactors of the server. An account asks for a Home only when it needs that reactor.
struct Reactors {
  size_t count = 0;
  std::function<Home(size_t index)> make_home;  // [any thread]
};

}  // namespace pipit::js
