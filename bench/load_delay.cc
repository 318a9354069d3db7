// The delay of messages at a steady rate. Message n is due n / rate seconds after the start, and its
// delay counts from then, not from when it was sent. So if the server or the generator stalls, every
// message that was due meanwhile is late.
//
// Message n is for subscriber n modulo their number. Each subscriber checks the order of its
// messages, so its count says which ones have arrived.
#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "bench/load_device.h"
#include "bench/load_meter.h"
#include "bench/load_publisher.h"
#include "bench/load_run.h"
#include "bench/load_subscriber.h"

namespace pipit::load {
namespace {

// Messages between two looks at the subscribers: about one write of 64 KiB.
constexpr uint64_t kMostInTurn = 400;

class NatsClients {
 public:
  NatsClients(const Plan& plan, const Target& target) {
    Plan reading = plan, writing = plan;
    writing.leaf = false;
    // The floor server does not route by subject, but deals messages to a queue group in turn.
    const uint32_t subjects = plan.floor ? plan.publishers : plan.subscribers;
    reading.queue_group = subjects < plan.subscribers;
    for (uint32_t i = 0; i < plan.subscribers; ++i) {
      const std::string subject = "load.delay." + std::to_string(i % subjects);
      subscribers_.push_back(
          std::make_unique<Subscriber>(loop_, target, reading, i, subject, kStamps));
      lines_.push_back(first_line(plan, subject, "", plan.payload_bytes));
    }
    for (uint32_t i = 0; i < plan.publishers; ++i)
      publishers_.push_back(std::make_unique<MessagePeer>(loop_, target, writing));
    payload_ = stamped_payload(plan.payload_bytes, {0, 0}) + "\r\n";
  }

  void queue(uint64_t number) {
    const Stamp stamp{static_cast<uint32_t>(number / lines_.size() % kStamps), 0};
    std::memcpy(payload_.data(), &stamp, sizeof stamp);
    MessagePeer& publisher = *publishers_[static_cast<size_t>(number % publishers_.size())];
    publisher.say(lines_[static_cast<size_t>(number % lines_.size())]);
    publisher.say(payload_);
  }
  void exchange() { loop_.turn(0); }
  uint64_t received(size_t subscriber) const { return subscribers_[subscriber]->messages(); }
  uint64_t order_errors(size_t subscriber) const {
    return subscribers_[subscriber]->order_errors();
  }

 private:
  static constexpr uint32_t kStamps = 1 << 30;

  Loop loop_;
  std::vector<std::unique_ptr<Subscriber>> subscribers_;
  std::vector<std::unique_ptr<MessagePeer>> publishers_;
  std::vector<std::string> lines_;  // by subscriber
  std::string payload_;
};

// One publisher and one subscriber, with QoS 0.
class MqttClients {
 public:
  MqttClients(const Plan& plan, const Target& target)
      : payload_bytes_(plan.payload_bytes),
        publisher_(target.mqtt_port, "load-publisher", true),
        subscriber_(target.mqtt_port, "load-subscriber", true) {
    subscriber_.subscribe(kTopic, 0);
  }

  void queue(uint64_t) { publisher_.publish(kTopic, payload_bytes_, 0, 1); }
  void exchange() {
    (void)publisher_.flush();
    turn(reading_, 0);
  }
  uint64_t received(size_t) const { return subscriber_.received(); }
  uint64_t order_errors(size_t) const { return subscriber_.order_errors(); }

 private:
  static constexpr std::string_view kTopic = "load/delay/0";

  const size_t payload_bytes_;
  Device publisher_, subscriber_;
  const std::vector<Device*> reading_{&subscriber_};
};

template <class Clients>
class Schedule {
 public:
  Schedule(const Plan& plan, const Target& target)
      : clients_(plan, target),
        window_(plan.window_bytes / plan.payload_bytes),
        seen_(plan.subscribers) {}

  // Returns when all has arrived, or nothing has for a while. It never sleeps: the time to wake this
  // process would be part of each delay.
  void run(double seconds, double rate) {
    const uint64_t first = sent_;
    // Filled now, so that no page fault falls into the measurement.
    delays_ns_.assign(static_cast<size_t>(seconds * rate), 0);
    const uint64_t start_ns = now_ns(), end_ns = start_ns + static_cast<uint64_t>(seconds * 1e9);
    const auto due_ns = [&](uint64_t number) {
      return start_ns + static_cast<uint64_t>(static_cast<double>(number - first) * 1e9 / rate);
    };
    uint64_t now = start_ns, moved_ns = start_ns;
    const auto has_more = [&] {
      return rate > 0 ? sent_ - first < delays_ns_.size() : now < end_ns;
    };
    while ((has_more() || received_ < sent_) && now - moved_ns < kStallNs) {
      // The window keeps a server that falls behind from closing the subscriber as too slow.
      const uint64_t limit = std::min(sent_ + kMostInTurn, received_ + window_);
      while (sent_ < limit && has_more() && (rate == 0 || due_ns(sent_) <= now))
        clients_.queue(sent_++);
      clients_.exchange();
      now = now_ns();
      for (size_t i = 0; i < seen_.size(); ++i) {
        for (; seen_[i] < clients_.received(i); ++seen_[i], ++received_) {
          const uint64_t number = seen_[i] * seen_.size() + i;
          if (number >= sent_) fail("a subscriber has a message too many");
          if (rate > 0) delays_ns_[static_cast<size_t>(number - first)] = now - due_ns(number);
          moved_ns = now;
        }
      }
    }
  }

  bool measure(int pid, double seconds, double rate, Report& report) {
    run(seconds * kWarmShare, rate);
    const uint64_t before = received_;
    const Sample from = take_sample(pid);
    if (received_ == sent_) run(seconds, rate);
    report_rate(report, from, take_sample(pid), received_ - before);
    if (rate > 0) {
      report.set("rate", rate);
      report.set("p50_us", quantile_us(delays_ns_, 0.5));
      report.set("p99_us", quantile_us(delays_ns_, 0.99));
    }
    uint64_t errors = 0;
    for (size_t i = 0; i < seen_.size(); ++i) errors += clients_.order_errors(i);
    report.set("lost", static_cast<double>(sent_ - received_));
    report.set("order_errors", static_cast<double>(errors));
    return received_ == sent_ && errors == 0;
  }

 private:
  Clients clients_;
  const uint64_t window_;       // messages that are sent and not yet received
  std::vector<uint64_t> seen_;  // messages, by subscriber
  std::vector<uint64_t> delays_ns_;
  uint64_t sent_ = 0, received_ = 0;
};

}  // namespace

bool run_delay(const Plan& plan, const Target& target, double seconds, double rate,
               Report& report) {
  if (plan.mqtt)
    return Schedule<MqttClients>(plan, target).measure(target.pid, seconds, rate, report);
  return Schedule<NatsClients>(plan, target).measure(target.pid, seconds, rate, report);
}

}  // namespace pipit::load
