// MQTT clients: what a message costs, what an idle client costs, and how long a client waits that was away.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "bench/load_device.h"
#include "bench/load_meter.h"
#include "bench/load_run.h"

namespace pipit::load {
namespace {

constexpr uint32_t kBurst = 200;           // messages in a write
constexpr uint64_t kAheadMessages = 2000;  // sent and not yet received
constexpr std::string_view kFlowTopic = "load/flow/0";

class DeviceFlow {
 public:
  DeviceFlow(const Plan& plan, const Target& target)
      : plan_(plan), publisher_(target.mqtt_port, "load-publisher", true) {
    // With QoS 1 the subscriber has a session, so that what is acknowledged has to be kept for it.
    for (uint32_t i = 0; i < plan.subscribers; ++i) {
      subscribers_.push_back(std::make_unique<Device>(
          target.mqtt_port, "load-subscriber-" + std::to_string(i), plan.qos == 0));
      subscribers_.back()->subscribe(kFlowTopic, plan.qos);
      devices_.push_back(subscribers_.back().get());
    }
    devices_.push_back(&publisher_);
  }

  void run(double seconds) {
    const uint64_t end = now_ns() + static_cast<uint64_t>(seconds * 1e9);
    while (now_ns() < end) {
      if (const uint32_t count = room(); count > 0) {
        publisher_.publish(kFlowTopic, plan_.payload_bytes, plan_.qos, count);
        (void)publisher_.flush();
      }
      turn(devices_, 10);
    }
    uint64_t progress = 0, moved = now_ns();
    while (publisher_.has_output() || done() < publisher_.sent()) {
      turn(devices_, 10);
      if (const uint64_t now = received() + publisher_.acknowledged(); now != progress) {
        progress = now;
        moved = now_ns();
      } else if (now_ns() - moved > kStallNs) {
        return;
      }
    }
  }

  uint64_t sent() const { return publisher_.sent(); }
  uint64_t received() const {
    uint64_t sum = 0;
    for (const auto& subscriber : subscribers_) sum += subscriber->received();
    return sum;
  }
  uint64_t order_errors() const {
    uint64_t sum = 0;
    for (const auto& subscriber : subscribers_) sum += subscriber->order_errors();
    return sum;
  }

 private:
  // Messages that every subscriber has, and that are acknowledged.
  uint64_t done() const {
    uint64_t least = plan_.qos > 0 ? publisher_.acknowledged() : publisher_.sent();
    for (const auto& subscriber : subscribers_) least = std::min(least, subscriber->received());
    return least;
  }
  // How many messages may be sent now.
  uint32_t room() const {
    if (publisher_.has_output()) return 0;
    if (plan_.single_writes) return done() == publisher_.sent() ? 1 : 0;
    if (plan_.qos > 0)
      return plan_.outstanding -
             static_cast<uint32_t>(publisher_.sent() - publisher_.acknowledged());
    return publisher_.sent() - done() < kAheadMessages ? kBurst : 0;
  }

  const Plan& plan_;
  Device publisher_;
  std::vector<std::unique_ptr<Device>> subscribers_;
  std::vector<Device*> devices_;
};

}  // namespace

bool run_mqtt_flow(const Plan& plan, const Target& target, double seconds, Report& report) {
  DeviceFlow flow(plan, target);
  flow.run(seconds * kWarmShare);
  const uint64_t before = plan.single_writes ? flow.sent() : flow.received();
  const Sample from = take_sample(target.pid);
  flow.run(seconds);
  const Sample to = take_sample(target.pid);
  report_rate(report, from, to, (plan.single_writes ? flow.sent() : flow.received()) - before);
  const double lost =
      static_cast<double>(flow.sent() * plan.subscribers) - static_cast<double>(flow.received());
  report.set("lost", lost);
  report.set("order_errors", static_cast<double>(flow.order_errors()));
  return lost == 0 && flow.order_errors() == 0;
}

bool run_mqtt_idle(const Plan& plan, const Target& target, Report& report) {
  constexpr uint32_t kWarm = 50;
  std::vector<std::unique_ptr<Device>> devices;
  uint64_t before = 0;
  Sample from;
  while (devices.size() < plan.count + kWarm) {
    if (devices.size() == kWarm) {
      before = resident_bytes(target.pid);
      from = take_sample(target.pid);
    }
    // QoS 1 is for a session that stays, with a topic and a queue of its own.
    const std::string name = "idle-" + std::to_string(devices.size());
    devices.push_back(std::make_unique<Device>(target.mqtt_port, name, plan.qos == 0));
    if (plan.qos > 0) devices.back()->subscribe("load/" + name + "/0", plan.qos);
  }
  report_rate(report, from, take_sample(target.pid), plan.count);
  report.set("resident_bytes_each", static_cast<double>(resident_bytes(target.pid) - before) /
                                        static_cast<double>(plan.count));
  return true;
}

bool run_mqtt_fleet(const Plan& plan, const Target& target, double seconds, Report& report) {
  constexpr size_t kAtOnce = 20;
  const auto topic_of = [](size_t device) { return "load/" + std::to_string(device) + "/0"; };
  std::vector<std::unique_ptr<Device>> fleet;
  for (size_t i = 0; i < plan.count; ++i) {
    fleet.push_back(
        std::make_unique<Device>(target.mqtt_port, "fleet-" + std::to_string(i), false));
    fleet.back()->subscribe(topic_of(i), 1);
  }
  Device publisher(target.mqtt_port, "load-publisher", true);
  const Sample from = take_sample(target.pid);
  while (now_ns() < from.wall_ns + static_cast<uint64_t>(seconds * 1e9)) {
    std::vector<Device*> busy{&publisher};
    uint64_t due = 0;  // of these devices, since their start
    while (busy.size() <= kAtOnce) {
      const size_t device = publisher.sent() % fleet.size();
      publisher.publish(topic_of(device), plan.payload_bytes, 1, 1);
      busy.push_back(fleet[device].get());
      due += busy.back()->received() + 1;
    }
    const uint64_t began_ns = now_ns();
    for (uint64_t received = 0; received < due || publisher.acknowledged() < publisher.sent();) {
      if (now_ns() - began_ns > kStallNs) return false;
      turn(busy, 10);
      received = 0;
      for (const Device* const device : busy) received += device->received();
    }
  }
  report_rate(report, from, take_sample(target.pid), publisher.sent());
  return true;
}

bool run_mqtt_return(const Plan& plan, const Target& target, Report& report) {
  constexpr std::string_view kTopics[] = {"load/away/0", "load/away/1"};
  {
    Device away(target.mqtt_port, "away", false);
    for (const std::string_view topic : kTopics) away.subscribe(topic, 1);
  }
  Device publisher(target.mqtt_port, "load-publisher", true);
  const std::vector<Device*> publishing{&publisher};
  constexpr uint32_t kAtOnce = 50;
  while (publisher.sent() < uint64_t{plan.count} * 2) {
    for (const std::string_view topic : kTopics)
      publisher.publish(topic, plan.payload_bytes, 1, kAtOnce);
    while (publisher.has_output() || publisher.acknowledged() < publisher.sent())
      turn(publishing, 100);
  }
  const Sample from = take_sample(target.pid);
  Device back(target.mqtt_port, "away", false);
  const std::vector<Device*> reading{&back};
  while (back.received() < publisher.sent()) {
    turn(reading, 100);
    if (now_ns() - from.wall_ns > 60 * kStallNs) break;
  }
  const Sample to = take_sample(target.pid);
  report_rate(report, from, to, back.received());
  report.set("return_ms", static_cast<double>(to.wall_ns - from.wall_ns) / 1e6);
  report.set("lost", static_cast<double>(publisher.sent() - back.received()));
  report.set("order_errors", static_cast<double>(back.order_errors()));
  return back.received() == publisher.sent() && back.order_errors() == 0;
}

}  // namespace pipit::load
