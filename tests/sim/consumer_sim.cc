// consumer_sim: streams and consumers on a simulated disk, beside a small model of what clients were
// promised. Workers publish, pull, acknowledge in every way, delete and wait; lives follow one another,
// each ended by a power cut, a kill or a close at some call. The clock is set during and between lives. All along:
//
// - what was confirmed (an acknowledgement that was answered) is never delivered again;
// - what nobody has acknowledged is delivered in the end;
// - a message is at one worker at a time, and in a work queue at one consumer;
// - setting the clock ends no wait, also if an orderly restart follows;
// - no consumer is ahead of its stream.
//
//   consumer_sim [first seed] [operations] [no_sync]
//
// Seed after seed, until there were so many operations. A failure prints the seed that brings it back.
// On a disk that only says that it syncs the run must find a violation.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/consumer/consumer_log.h"
#include "jetstream/store/file/file_store.h"
#include "jetstream/stream/consumers.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "tests/sim/clock_steps.h"
#include "tests/sim/sim_life.h"
#include "tests/sim/sim_vfs.h"

namespace pipit::sim {
namespace {

constexpr int64_t kAckWaitNs = 30'000'000'000;
constexpr int64_t kMillisecondNs = 1'000'000;

class Simulation {
 public:
  Simulation(uint64_t seed, SimVfs::Lie lie)
      : random_(seed), steps_(clock_, seed), vfs_(seed ^ 0x5eed) {
    vfs_.lie = lie;
    static constexpr Retention kKinds[] = {Retention::limits, Retention::workqueue,
                                           Retention::interest};
    retention_ = kKinds[below(3)];
    // In a work queue each job has one consumer.
    consumers_["x"].filter = "a";
    consumers_["y"].filter = retention_ == Retention::workqueue || below(2) == 0 ? "b" : "";
  }

  // Empty: all held.
  std::string run() {
    const uint64_t lives = 2 + below(4);
    for (uint64_t i = 0; i < lives && fault_.empty(); ++i) live(i + 1 == lives);
    return fault_;
  }
  uint64_t operations() const { return operations_; }

 private:
  // A worker's knowledge of one message.
  struct Delivery {
    std::string reply;    // empty: it was not delivered in this life
    int64_t due_ns = 0;   // nobody else gets it before
    int64_t kept_ns = 0;  // the same, from the previous life
    bool acked = false, confirmed = false;
  };
  struct Worker {  // and its consumer
    std::string filter;
    std::map<std::string, Delivery> has;  // by payload
  };
  struct Message {
    std::string subject;
    bool stored = false;   // somebody was told so
    bool deleted = false;  // or may be
  };

  uint64_t below(uint64_t n) { return random_() % n; }
  void pass(int64_t ns) { passed_ns_ += ns, clock_.wall += ns, clock_.monotonic += ns; }
  void fail(const std::string& what) {
    if (fault_.empty()) fault_ = what;
  }

  void live(bool last) {
    Life life(clock_);
    life_ = &life;
    vfs_.cold = below(3) == 0;
    if (const std::string fault = life.open(vfs_, retention_); !fault.empty()) return fail(fault);
    check_places();
    for (auto& [name, worker] : consumers_) {
      if (life.setup->consumers->find(name) == nullptr) add(name, worker.filter);
      for (auto& [payload, delivery] : worker.has) delivery.reply.clear();
    }
    hear(life.turns());
    const uint64_t count = 20 + below(100), end = below(3);
    if (!last && end != 2)
      vfs_.strike(vfs_.calls() + 1 + below(count),
                  end == 0 ? SimVfs::Fault::off : SimVfs::Fault::killed);
    for (uint64_t i = 0; i < count && fault_.empty() && !vfs_.is_off(); ++i) {
      ++operations_;
      steps_.maybe(20);
      pass(kMillisecondNs);
      act();
      if (below(3) > 0) hear(life.turns(static_cast<int>(1 + below(4))));
    }
    if (last && fault_.empty()) finish();
    const bool is_orderly = end == 2 && below(2) == 0;
    if (is_orderly) {
      steps_.maybe(2);
      life.shard.server_stops();
      hear(life.turns());
    }
    life.files.reset();
    if (is_orderly || (end == 1 && !last))
      vfs_.kill();
    else
      vfs_.power_cut();
    // A step between two lives looks like time that has passed.
    const bool keeps_waits = !steps_.maybe(3) && is_orderly && vfs_.lie == SimVfs::Lie::none;
    for (auto& [name, worker] : consumers_)
      for (auto& [payload, each] : worker.has)
        each.kept_ns = keeps_waits && !each.reply.empty() ? each.due_ns - 2 * kMillisecondNs : 0;
    clock_.monotonic = 1;  // the machine boots
    life_ = nullptr;
  }

  void add(const std::string& name, const std::string& filter) {
    ConsumerConfig config;
    config.name = config.durable_name = name;
    config.ack_policy = AckPolicy::explicitly;
    config.ack_wait_ns = kAckWaitNs;
    config.max_deliver = -1;
    config.max_waiting = 512;
    config.max_ack_pending = static_cast<int64_t>(1 + below(20));
    config.filter_subject = filter;
    const auto notes = ConsumerLog::open(*life_->setup);
    if (!notes) return;  // the power is gone
    const ConsumerRef consumer = life_->setup->consumers->make(config, 0, notes.value());
    const auto start = find_start(*life_->setup, config);
    if (start) (void)life_->stream().consumers().add(consumer, start.value());
  }

  void check_places() {
    const auto state = life_->files->state(life_->setup->id);
    for (const ConsumerRef& each : life_->setup->consumers->all()) {
      const auto report = life_->stream().consumers().report(each->name());
      if (report && state && report->delivered.stream > state.value().last_seq)
        fail("consumer " + each->name() + " is ahead of its stream");
    }
  }

  void act() {
    auto picked = consumers_.begin();
    std::advance(picked, static_cast<ptrdiff_t>(below(consumers_.size())));
    auto& [name, worker] = *picked;
    const uint64_t what = below(100);
    if (what < 35) {
      const std::string payload = std::to_string(++published_);
      const std::string subject = below(2) == 0 ? "a" : "b";
      messages_[payload].subject = subject;
      life_->stream().receive({subject, "stored." + payload, {}, payload});
    } else if (what < 60) {
      const std::string batch = std::to_string(1 + below(5));
      const std::string more = below(2) == 0 ? R"(,"no_wait":true)" : R"(,"expires":1000000000)";
      life_->stream().consumers().receive({"$JS.API.CONSUMER.MSG.NEXT.S." + name,
                                           "pulled." + name,
                                           {},
                                           R"({"batch":)" + batch + more + '}'});
    } else if (what < 95) {
      acknowledge(name, worker);
    } else if (what < 97) {
      pass(kAckWaitNs);
    } else if (!messages_.empty() && retention_ == Retention::limits) {
      remove();
    }
  }

  void acknowledge(const std::string& name, Worker& worker) {
    std::vector<std::pair<const std::string, Delivery>*> at_work;
    for (auto& each : worker.has)
      if (!each.second.reply.empty() && !each.second.acked) at_work.push_back(&each);
    if (at_work.empty()) return;
    auto& [payload, delivery] = *at_work[below(at_work.size())];
    static constexpr std::string_view kWords[] = {
        "", "+ACK", "", "+TERM", "-NAK", "+WPI", R"(-NAK {"delay":5000000000})"};
    const size_t kind = below(std::size(kWords));
    const std::string reply =
        kind < 4 && below(3) > 0 ? "confirmed." + name + "." + payload : std::string();
    life_->stream().consumers().receive({delivery.reply, reply, {}, kWords[kind]});
    const int64_t now = passed_ns_;
    if (kind < 4) delivery.acked = true;
    if (kind == 4) delivery.due_ns = now;
    // A message that is due already comes all the same.
    if (kind == 5 && now < delivery.due_ns) delivery.due_ns = now + kAckWaitNs;
    if (kind == 6) delivery.due_ns = now + 5'000'000'000;
  }

  // One of them, of which nobody has to know what it was.
  void remove() {
    const uint64_t seq = 1 + below(published_);
    const auto message = life_->files->read(life_->setup->id, seq);
    if (!message.is_found()) return;
    messages_[message.value().payload].deleted = true;
    if (life_->files->remove(life_->setup->id, {seq, seq}, false))
      life_->stream().consumers().messages_went();
  }

  void hear(const std::vector<Heard>& all) {
    for (const Heard& heard : all) {
      const size_t dot = heard.to.find('.');
      const std::string kind = heard.to.substr(0, dot), rest = heard.to.substr(dot + 1);
      if (kind == "stored" && heard.payload.find("error") == std::string::npos)
        messages_[rest].stored = true;
      if (kind == "confirmed") {
        const size_t end = rest.find('.');
        consumers_[rest.substr(0, end)].has[rest.substr(end + 1)].confirmed = true;
      }
      if (kind == "pulled" && !heard.reply.empty()) take(rest, heard);
    }
  }

  void take(const std::string& name, const Heard& heard) {
    Worker& worker = consumers_[name];
    Delivery& delivery = worker.has[heard.payload];
    const std::string what = heard.payload + " at " + name;
    if (!worker.filter.empty() && messages_[heard.payload].subject != worker.filter)
      fail(what + ": it is not for that consumer");
    if (delivery.confirmed) fail(what + ": delivered again after it was confirmed");
    if (!delivery.reply.empty() && delivery.acked)
      fail(what + ": delivered again after it was acknowledged");
    if (!delivery.reply.empty() && passed_ns_ < delivery.due_ns)
      fail(what + ": two workers have it");
    if (passed_ns_ < std::exchange(delivery.kept_ns, 0))
      fail(what + ": a restart has ended its wait");
    delivery.reply = heard.reply;
    delivery.acked = false;
    delivery.due_ns = passed_ns_ + kAckWaitNs - kMillisecondNs;
  }

  // Everything is due now, and comes if it is asked for.
  void finish() {
    for (int round = 0; round < 1000 && fault_.empty(); ++round) {
      size_t taken = 0;
      for (auto& [name, worker] : consumers_) {
        life_->stream().consumers().receive({"$JS.API.CONSUMER.MSG.NEXT.S." + name,
                                             "pulled." + name,
                                             {},
                                             R"({"batch":100,"no_wait":true})"});
        hear(life_->turns());
        for (auto& [payload, delivery] : worker.has) {
          if (delivery.reply.empty() || delivery.acked) continue;
          ++taken;
          delivery.acked = true;
          life_->stream().consumers().receive(
              {delivery.reply, "confirmed." + name + "." + payload, {}, {}});
        }
        hear(life_->turns());
      }
      pass(kAckWaitNs);
      if (taken == 0 && round > 2) break;
    }
    for (const auto& [payload, message] : messages_) {
      if (!message.stored || message.deleted) continue;
      for (const auto& [name, worker] : consumers_) {
        if (!worker.filter.empty() && worker.filter != message.subject) continue;
        const auto found = worker.has.find(payload);
        if (found == worker.has.end() || (!found->second.acked && !found->second.confirmed))
          fail(payload + " never came to " + name);
      }
    }
    const auto state = life_->files->state(life_->setup->id);
    if (retention_ != Retention::limits && state && state.value().messages > 0)
      fail(std::to_string(state.value().messages) + " messages are left that nobody needs");
  }

  std::mt19937_64 random_;
  SimClock clock_;
  ClockSteps steps_;
  int64_t passed_ns_ = 0;  // the model's time
  SimVfs vfs_;
  Retention retention_;
  std::map<std::string, Worker> consumers_;
  std::map<std::string, Message> messages_;  // by payload
  Life* life_ = nullptr;
  uint64_t published_ = 0, operations_ = 0;
  std::string fault_;
};

}  // namespace
}  // namespace pipit::sim

int main(int argc, char** argv) {
  const uint64_t first = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 1;
  const uint64_t wanted = argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 10'000;
  const bool lies = argc > 3 && std::strcmp(argv[3], "no_sync") == 0;
  using Lie = pipit::sim::SimVfs::Lie;
  uint64_t seed = first, operations = 0;
  for (; operations < wanted; ++seed) {
    pipit::sim::Simulation simulation(seed, lies ? Lie::no_sync : Lie::none);
    const std::string fault = simulation.run();
    operations += simulation.operations();
    if (fault.empty()) continue;
    std::printf("seed %llu: %s\nreplay: %s %llu 1\n", static_cast<unsigned long long>(seed),
                fault.c_str(), argv[0], static_cast<unsigned long long>(seed));
    return lies ? 0 : 1;
  }
  std::printf("%llu operations in %llu seeds\n", static_cast<unsigned long long>(operations),
              static_cast<unsigned long long>(seed - first));
  return lies ? 1 : 0;  // a lie that nobody notices
}
