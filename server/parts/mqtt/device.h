// Device: the interface through which the components of an MQTT connection use that connection. It
// also holds their shared state: the account, the MQTT version and the log limit.
//
// MqttConnection implements it. Used on the thread of its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/errors.h"
#include "protocol/mqtt/packets.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit {
class JsApiClient;
}

namespace pipit::mqtt {

class GrantedFilters;
class MqttAccount;
class SendWindow;
struct Publication;
struct Sending;

// See Device::bytes_ahead().
size_t bytes_ahead_on(Reactor& reactor);

class Device {
 public:
  using Reason = proto::mqtt::Reason;
  using Version = proto::mqtt::Version;

  Device(const Device&) = delete;

  Endpoint& endpoint() const { return endpoint_; }
  Version version() const { return version_; }
  // Valid only after authentication.
  MqttAccount& mqtt_account() const { return *mqtt_account_; }
  JsApiClient& api() const;
  // The limit for the bytes of queued messages that wait for the socket, and for the copies of unacknowledged messages.
  size_t bytes_ahead() const { return bytes_ahead_on(endpoint_.reactor()); }
  // See MqttOptions::copy_per_subscription_id.
  bool gets_copy_per_id() const;

  // Returns a callback that calls `then` unless the connection has closed. So `then` may refer to the connection, and
  // to parts that live as long as it does. Call the callback on the connection's reactor.
  template <class Then>
  auto while_open(Then then) const {
    return [home = &endpoint_.reactor(), self = endpoint_.origin(),
            then = std::move(then)](const auto&... arguments) {
      if (home->find(self) != nullptr) then(arguments...);
    };
  }
  // Runs `task` in the next turn, outside of deliveries, unless the connection has closed.
  template <class Task>
  void post(Task task) const {
    endpoint_.reactor().mailbox().post(while_open(std::move(task)));
  }

  // Sends PUBACK, PUBREC, PUBREL or PUBCOMP.
  void acknowledge(proto::mqtt::Packet type, uint16_t packet_id, Reason reason = Reason::success);
  // Logs the first kRefusalsLogged of these lines, so that a client cannot flood the log.
  void log_refusal(std::string_view what, LogLevel level = LogLevel::error);
  static constexpr uint8_t kRefusalsLogged = 16;
  uint8_t refusals_logged() const { return refusals_logged_; }

  virtual void send_packet(std::string_view packet) = 0;
  // Sends `why` to a client of version 5, and closes the connection. `what` is for the log.
  virtual void fail(Reason why, std::string_view what,
                    proto::CloseReason reason = proto::CloseReason::protocol_violation) = 0;

  // ---- For Qos2Publishes.
  // Publishes the message in the account, and notes the result in `publication`. `shares`: as for
  // SharedSubscriptions::Choosing.
  virtual void route(Publication& publication, std::vector<Share>& shares) = 0;
  // The owner of the memory of the session, and of the messages that wait for their PUBREL.
  virtual const std::shared_ptr<MemoryOwner>& session_owner() = 0;

  // ---- For SessionQueue and QueueOrder.
  virtual SendWindow& window() = 0;
  virtual GrantedFilters& filters() = 0;
  // The bytes of packets that the stream has not sent yet.
  virtual size_t unsent_bytes() const = 0;
  // Sends the message now, or keeps it in the window until the client has acknowledged enough others.
  virtual void send_or_wait(const Sending& sending) = 0;
  // Repeats a queued message of which the window has no copy, unless the stream is full.
  virtual void send_again(Sending sending, const InflightMessage& flight) = 0;

 protected:
  explicit Device(Endpoint& endpoint) : endpoint_(endpoint) {}
  ~Device() = default;

 private:
  Endpoint& endpoint_;

 protected:
  MqttAccount* mqtt_account_ = nullptr;  // null: not logged in
  Version version_ = Version::v311;

 private:
  uint8_t refusals_logged_ = 0;
};

}  // namespace pipit::mqtt
