// CalloutClient is the internal endpoint that sends requests to the `auth_callout` service and
// receives its responses. There is one per reactor and account, opened for the first request and
// owned by the reactor.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "protocol/peer_time.h"
#include "server/broker/internal_endpoint.h"
#include "server/broker/reserved_names.h"
#include "server/buffers/outgoing.h"

namespace pipit {

class CalloutClient final : public InternalEndpoint {
 public:
  static constexpr std::string_view kRequests = kCalloutRequests;
  static constexpr std::string_view kInboxes = "$SYS._INBOX.";
  // Receives the response body, or null after a timeout. Called inside a delivery, so it must not
  // publish.
  using Answered = std::function<void(const std::string* body)>;

  // [the reactor] `closed` is called when the reactor closes the client, shortly before destroying it.
  static CalloutClient& open(Reactor& reactor, const std::string& account,
                             std::function<void()> closed);
  CalloutClient(Reactor& reactor, uint32_t slot, uint64_t cid, const std::string& account,
                std::function<void()> closed);
  ~CalloutClient() override;

  // [the reactor] Not inside a delivery.
  void ask(std::string_view headers, std::string_view payload, int64_t timeout_ns,
           Answered answered);

  // Endpoint
  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;

 private:
  struct Question {
    Answered answered;
    PeerWait wait;
  };

  void on_close() override;
  void on_late_timer();
  void arm();

  const std::string inbox_;  // a prefix; the request's number follows it
  std::map<uint64_t, Question> waiting_;
  uint64_t next_ = 1;
  std::function<void()> closed_;
  ComposeArea area_;
  MemberTimer<CalloutClient> late_timer_;
};

}  // namespace pipit
