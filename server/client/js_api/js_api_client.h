// JsApiClient: the server's own client of JetStream, for one account on one reactor. It publishes to streams, sends requests
// of the API, pulls messages, and calls back with the answers. The reactor owns it.
//
// It is an internal endpoint without permissions, so its user has to check the rights of the clients that it acts for.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/jetstream/ack_subject.h"
#include "protocol/jetstream/api_requests.h"
#include "server/broker/internal_endpoint.h"
#include "server/buffers/outgoing.h"
#include "server/client/js_api/api_window.h"

namespace pipit {

class JsApiClient final : public InternalEndpoint {
 public:
  struct Answer {
    std::string_view subject, reply, headers, body;
    // Of a message that a consumer has delivered; all 0 for other answers.
    js::AckPlace place() const { return js::parse_ack_subject(reply).value_or(js::AckSubject()); }
  };
  // Null: there was no answer in time, or JetStream ends. `answer` ends with the call, which is made inside a delivery:
  // nothing can be published in it.
  using Answered = std::function<void(const Answer* answer)>;

  // Called later, outside of deliveries, unless the client closes. `error`: empty if JetStream has done it.
  using Done = std::function<void(const std::string& error)>;
  using Written = std::function<void(const std::string& error, uint64_t seq)>;

  struct Setup {
    std::string inbox_prefix;  // of its reply subjects; ends with a dot
    int64_t timeout_ns = 0;    // for an answer that does not need the disk
    uint64_t cid_bits = 0;     // set in its connection id, which subscribers see with each message
  };

  // [the reactor] `closed` is called when the reactor closes it.
  static JsApiClient& open(Reactor& reactor, const Account& account, const Setup& setup,
                           std::function<void()> closed);
  JsApiClient(Reactor& reactor, uint32_t slot, uint64_t cid, const Account& account,
              const Setup& setup, std::function<void()> closed);
  ~JsApiClient() override;

  int64_t timeout_ns() const { return timeout_ns_; }
  // How long an answer is waited for that needs the disk. Whoever gives up earlier cannot know what is stored.
  int64_t patience_ns() const;
  size_t calls() const { return window_.waiting(); }  // of call() that wait for their turn

  // All that follows: [the reactor] not inside a delivery.

  void publish(std::string_view subject, std::string_view headers, std::string_view payload,
               std::string_view reply = {});
  void publish(const Outgoing& message);
  // One answer.
  void ask(std::string_view subject, std::string_view headers, std::string_view payload,
           int64_t timeout_ns, Answered answered);
  // Publishes to a stream.
  void write(std::string_view subject, std::string_view headers, std::string_view payload,
             Written done);
  // Requests are executed in the order of the calls, and only some are sent at a time:
  // the API drops all if too many wait. `done` may be null.
  void call(js::api::Request request, Done done);
  // Sends a pull request. Passes on any number of messages, each within `timeout_ns` after the one before, until stop() is called with the number that
  // this returns. A null answer is the last one.
  uint64_t pull(const js::api::Request& request, int64_t timeout_ns, Answered answered,
                std::string_view api_prefix = js::api::kPrefix);
  void stop(uint64_t question);
  // Calls `tick` once a second, outside of deliveries, as long as the client is open.
  void each_second(std::function<void()> tick);
  void in_a_second(std::function<void()> task);
  // Runs `task` later in this turn or in the next one, outside of deliveries.
  void later(std::function<void()> task);
  // As later(), but only when every reactor has finished the messages that it is publishing now: they are routed, their
  // copies for the queues are on the way, and this reactor has delivered those for its own clients.
  void after_publishes(std::function<void()> task);

  // Endpoint
  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;
  bool send_no_responders(const router::SubRef& ref, const proto::Message& message) override;

 private:
  struct Question {
    Answered answered;
    int64_t until_ns, timeout_ns;
    bool many;
  };

  void on_close() override;
  void on_late_timer();
  void send_calls();
  void notify(uint64_t number, const Answer& answer);
  uint64_t expect(int64_t timeout_ns, bool many, Answered answered);

  const int64_t timeout_ns_;
  const std::string inbox_;  // for one answer; the number of the question follows
  const std::string
      many_inbox_;  // the same for many. They may have names of their own, so each has a subscription
  std::map<uint64_t, Question> waiting_;
  uint64_t next_ = 1;
  ApiWindow window_{16};  // of call()
  std::function<void()> closed_, tick_;
  std::vector<std::function<void()>> soon_;
  ComposeArea area_;
  MemberTimer<JsApiClient> late_timer_;
};

// The error if no stream takes a subject.
inline constexpr std::string_view kNoJetStream = "JetStream is not available";
// What JetStream's API has answered. Empty: it has done what was asked; else its error.
std::string error_in(const JsApiClient::Answer* answer);
// Whether such an error says that the disk, the store or the account is full.
bool is_lack_of_room(std::string_view error);
// One such lack: `memory_limit` does not let a store without a disk grow. Anybody may have taken the memory.
bool is_lack_of_memory(std::string_view error);
// Whether the same request may succeed later.
bool may_pass(std::string_view error);

}  // namespace pipit
