// The load of a web site: thousands of mostly idle pages in rooms. The rooms take turns, and one page of each
// publishes to all of its pages. Deliveries are so far apart that each needs its own system call.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "bench/load_meter.h"
#include "bench/load_publisher.h"
#include "bench/load_run.h"

namespace pipit::load {
namespace {

struct Deliveries {
  uint64_t expected = 0, received = 0, out_of_order = 0;
};

// Each payload begins with its sequence number in the room.
class SitePage final : public MessagePeer {
 public:
  SitePage(Loop& loop, const Target& target, const Plan& plan, Deliveries& deliveries)
      : MessagePeer(loop, target, plan), deliveries_(deliveries) {}

 private:
  void on_message(std::string_view, std::string_view, std::string_view,
                  std::string_view payload) override {
    ++deliveries_.received;
    if (!payload.starts_with(std::to_string(next_++) + ' ')) ++deliveries_.out_of_order;
  }

  Deliveries& deliveries_;
  uint64_t next_ = 0;
};

class Site {
 public:
  Site(const Plan& plan, const Target& target)
      : plan_(plan),
        target_(target),
        room_size_(std::min(plan.subscribers, plan.count)),
        rooms_(plan.count / room_size_),
        first_(loop_, target, plan) {}

  void connect_pages() {
    for (size_t i = 0; i < plan_.count; ++i) {
      pages_.push_back(std::make_unique<SitePage>(loop_, target_, plan_, deliveries_));
      pages_.back()->say("SUB " + subject_of(i / room_size_) + " 1\r\n");
      pages_.back()->fence();
    }
  }

  // Returns when all messages have arrived, or when they are overdue. It sleeps between messages, because the server
  // may share this core.
  void publish_for(double seconds) {
    const uint64_t start_ns = now_ns(), interval_ns = 1'000'000'000 / plan_.per_second;
    const uint64_t end_ns = start_ns + static_cast<uint64_t>(seconds * 1e9);
    for (uint64_t due_ns = start_ns; due_ns < end_ns; due_ns += interval_ns) {
      while (now_ns() < due_ns) loop_.turn(1);
      publish();
    }
    const uint64_t deadline_ns = now_ns() + kStallNs;
    while (deliveries_.received < deliveries_.expected && now_ns() < deadline_ns) loop_.turn(1);
  }

  const Deliveries& deliveries() const { return deliveries_; }

 private:
  // The floor server matches prefixes, so the number is not the last token.
  static std::string subject_of(size_t room) { return "room." + std::to_string(room) + ".chat"; }

  void publish() {
    const size_t room = published_ % rooms_;
    std::string payload = std::to_string(published_++ / rooms_);
    payload.resize(plan_.payload_bytes, ' ');
    pages_[room * room_size_]->say(first_line(plan_, subject_of(room), "", payload.size()) +
                                   payload + "\r\n");
    deliveries_.expected += room_size_;
  }

  const Plan& plan_;
  const Target& target_;
  const size_t room_size_, rooms_;
  Loop loop_;
  MessagePeer first_;  // keeps the server's one-time initialization out of the figures
  Deliveries deliveries_;
  std::vector<std::unique_ptr<SitePage>> pages_;
  size_t published_ = 0;
};

}  // namespace

bool run_site(const Plan& plan, const Target& target, double seconds, Report& report) {
  Site site(plan, target);
  const auto empty_bytes = static_cast<double>(resident_bytes(target.pid));
  const Sample empty = take_sample(target.pid);
  site.connect_pages();
  const uint64_t connect_ns = take_sample(target.pid).server_cpu_ns - empty.server_cpu_ns;
  report.set("connect_us", static_cast<double>(connect_ns) / 1e3 / plan.count);

  site.publish_for(seconds);  // a server sends its first PING about two seconds after the login
  const Deliveries& deliveries = site.deliveries();
  const uint64_t before = deliveries.received;
  const Sample from = take_sample(target.pid);
  site.publish_for(seconds);
  report_rate(report, from, take_sample(target.pid), deliveries.received - before);
  report.set("resident_bytes_each",
             (static_cast<double>(resident_bytes(target.pid)) - empty_bytes) / plan.count);
  report.set("lost",
             static_cast<double>(deliveries.expected) - static_cast<double>(deliveries.received));
  report.set("order_errors", static_cast<double>(deliveries.out_of_order));
  return deliveries.received == deliveries.expected && deliveries.out_of_order == 0;
}

}  // namespace pipit::load
