// RecordingEndpoint: an endpoint without a protocol, for tests of Endpoint's parts. It records what it is sent.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"

namespace pipit::test {

class RecordingEndpoint final : public Endpoint {
 public:
  // `home` owns the new endpoint, and destroys it in the turn after it has closed.
  static RecordingEndpoint& open(Reactor& home, WayIn way = kNatsTcp) {
    home.awake();
    auto made =
        std::make_unique<RecordingEndpoint>(home, home.take_slot(), home.broker().next_cid++, way);
    RecordingEndpoint& endpoint = *made;
    home.add(std::move(made));
    return endpoint;
  }
  using Endpoint::edit_details;
  using Endpoint::Endpoint;
  using Endpoint::enter;
  using Endpoint::set_rights;
  using Endpoint::subscribe;

  Delivered deliver(const router::SubRef& ref, const proto::Message& message, const net::SlabRef&,
                    uint64_t origin_cid) override {
    const SubscriptionRecord* const sub = wanted(ref, message.subject, origin_cid);
    if (sub == nullptr) return Delivered::no;
    received.push_back(std::string(sub->sid()) + " " + std::string(message.subject) + " " +
                       std::string(message.body()));
    return Delivered::yes;
  }
  void flush() override {}
  void report_error(std::string_view text) override { errors.emplace_back(text); }
  size_t pending_bytes() const override { return pending; }
  ClientBacklog backlog() const override { return {.bytes = pending}; }

  std::vector<std::string> received;  // "sid subject body"
  std::vector<std::string> errors;
  size_t pending = 0;

 private:
  void on_close() override { finish(); }
  void on_paused() override {}
  void on_resumed() override {}
};

}  // namespace pipit::test
