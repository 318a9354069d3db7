// For tests of the parts of a MqttConnection: a Device that writes down what they ask of it, and an endpoint that stands for
// JetStream and answers when the test says so. Both run on a SmallBroker, without sockets.
#pragma once
#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/broker/internal_endpoint.h"
#include "server/parts/mqtt/device.h"
#include "server/parts/mqtt/granted_filters.h"
#include "server/parts/mqtt/own_copy.h"
#include "server/parts/mqtt/pending_writes.h"
#include "server/parts/mqtt/queues/session_queue.h"
#include "server/parts/mqtt/send_window.h"
#include "server/parts/mqtt/service.h"
#include "server/parts/mqtt/sessions/filters.h"
#include "tests/server/small_broker.h"

namespace pipit::mqtt::test {

using Lines = std::vector<std::string>;

class FakeDevice final : public InternalEndpoint, public Device {
 public:
  FakeDevice(Reactor& reactor, uint32_t slot, uint64_t cid, MqttAccount& account, Version version)
      : InternalEndpoint(reactor, slot, cid), Device(static_cast<Endpoint&>(*this)) {
    mqtt_account_ = &account;
    version_ = version;
    edit_details().name = "lamp";
    (void)window_.resize(100);
  }

  // What has happened since the last call, such as "PUBACK 7", "PUBREC 7 reason 151", "route on", "send on" or "fail 130".
  Lines events() { return std::exchange(events_, {}); }

  // Gives it a session. The holder is the server, so that the session calls no MqttConnection.
  void open_session() {
    const auto session = std::make_shared<Session>();
    session->client_id = details().name;
    session->expiry_s = Session::kNeverExpires;
    (void)mqtt_account().sessions().claim(session->client_id, Sessions::kServer, 0);
    queue = std::make_unique<SessionQueue>(
        *this, std::make_shared<OpenSession>(mqtt_account(), reactor_, Sessions::kServer, session));
  }
  // Subscribes to a filter that needs one record. A session gets it, too.
  const SubscriptionRecord& add_filter(const std::string& filter, const Granted& granted) {
    const QueueFilter wish = queue_filters_of(filter).front();
    filters_.check_overlap(*this, wish.pattern);
    (void)subscribe(wish.pattern, wish.group, filter);
    const SubscriptionRecord* const sub = subscriptions().find(filter);
    REQUIRE(sub != nullptr);
    filters_.set(*sub, granted);
    if (queue != nullptr)
      queue->session().subscriptions.insert(
          {.filter = filter, .qos = granted.qos, .by_queue = granted.way != Way::live});
    return *sub;
  }

  // Endpoint
  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t) override {
    return queue != nullptr && queue->is_inbox(ref) ? queue->deliver(message, slab) : Delivered::no;
  }
  void flush() override {
    if (queue != nullptr && queue->needs_flush() && !closing()) queue->flush();
  }

  // Device
  void send_packet(std::string_view packet) override {
    const auto byte = [&](size_t at) { return unsigned{static_cast<uint8_t>(packet[at])}; };
    const bool is_text = byte(1) != packet.size() - 2;
    if (is_text) return void(events_.emplace_back(packet));
    events_.push_back(Lines{"PUBACK ", "PUBREC ", "PUBREL ", "PUBCOMP "}[(byte(0) >> 4) - 4] +
                      std::to_string(byte(2) << 8 | byte(3)) +
                      (packet.size() > 4 ? " reason " + std::to_string(byte(4)) : ""));
  }
  void fail(Reason why, std::string_view, proto::CloseReason) override {
    events_.push_back("fail " + std::to_string(static_cast<int>(why)));
  }
  void route(Publication& publication, std::vector<Share>&) override {
    events_.push_back("route " + std::string(publication.message.body()));
  }
  const std::shared_ptr<MemoryOwner>& session_owner() override {
    return mqtt_account().connected_owner();
  }
  SendWindow& window() override { return window_; }
  GrantedFilters& filters() override { return filters_; }
  size_t unsent_bytes() const override { return unsent; }
  void send_or_wait(const Sending& sending) override {
    events_.push_back("send " + std::string(sending.message.body()));
    if (sending.qos > 0)
      window_.add(
          {sending.stream_seq, window_.next_packet_id(sending.stream_seq, {}), sending.qos});
  }
  void send_again(Sending sending, const InflightMessage&) override {
    events_.push_back("again " + std::string(sending.message.body()));
  }

  std::unique_ptr<SessionQueue> queue;
  size_t unsent = 0;

 private:
  void on_close() override { finish(); }

  SendWindow window_;
  GrantedFilters filters_;
  Lines events_;
};

class FakeJetStream final : public InternalEndpoint {
 public:
  struct Request {
    std::string subject, reply, body;
  };
  static constexpr std::string_view kStored = R"({"stream":"s","seq":9})";
  static constexpr std::string_view kFull =
      R"({"error":{"code":503,"err_code":10077,"description":"maximum bytes exceeded"}})";
  static constexpr std::string_view kReadOnly =
      R"({"error":{"code":503,"err_code":10077,"description":"read-only file system"}})";
  static constexpr std::string_view kTooLarge =
      R"({"error":{"code":400,"err_code":10054,"description":"message size exceeds maximum allowed"}})";

  using InternalEndpoint::InternalEndpoint;
  void listen() {
    for (const char* const subjects : {"$MQTT.msgs.>", "$MQTT.qos2.>", "$JS.API.>"})
      (void)subscribe(subjects, {}, subjects);
  }
  Delivered deliver(const router::SubRef&, const proto::Message& message, const net::SlabRef&,
                    uint64_t) override {
    requests.push_back(
        {std::string(message.subject), std::string(message.reply), std::string(message.body())});
    return Delivered::yes;
  }

  std::vector<Request> requests;

 private:
  void on_close() override { finish(); }
};

class DeviceRig {
 public:
  explicit DeviceRig(Device::Version version = Device::Version::v5, Options options = {})
      : small_(1, std::move(options)),
        service_(small_.broker, 0),
        account(*service_.realm(small_.broker.accounts.global())),
        device(add<FakeDevice>(account, version)),
        jetstream(add<FakeJetStream>()) {
    jetstream.listen();
    settle();
  }
  ~DeviceRig() {
    small_[0].close_all(proto::CloseReason::server_shutdown);
    small_.settle();
  }
  DeviceRig(const DeviceRig&) = delete;

  void settle() {
    small_.settle();
    small_[0].awake();
  }
  void pass_a_second() {
    pipit::test::SmallBroker::now_ns() += kNsPerSecond;
    settle();
  }
  // Answers the request with this index.
  void answer(size_t request, std::string_view body = FakeJetStream::kStored,
              std::string_view headers = {}) {
    REQUIRE(request < jetstream.requests.size());
    const HeldMessage held = own_copy(jetstream.requests[request].reply, {}, headers, body);
    small_[0].delivery().publish(jetstream, held.message, held.slab);
    settle();
  }

 private:
  template <class Made, class... Arguments>
  Made& add(Arguments&... arguments) {
    Reactor& reactor = small_[0];
    reactor.awake();
    auto made = std::make_unique<Made>(reactor, reactor.take_slot(), small_.broker.next_cid++,
                                       arguments...);
    Made& added = *made;
    reactor.add(std::move(made));
    return added;
  }

  pipit::test::SmallBroker small_;
  Service service_;

 public:
  MqttAccount& account;
  FakeDevice& device;  // until the turn in which it closes
  FakeJetStream& jetstream;
};

}  // namespace pipit::mqtt::test
