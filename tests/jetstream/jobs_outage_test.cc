// Job queues on a bad day. Workers fail, and an operator fills, limits, purges, updates, deletes and creates again the queue, its
// consumer and its receiver, in files and in memory, between kills and power cuts. The model checks:
//
// - a job is in its queue, or is one letter, until it is acknowledged, or a limit or a request removes that message;
// - a letter says why its job was terminated, and one that replaces another costs no third;
// - no two jobs of a key are in work at once, and no job comes before the end of its delay;
// - once workers succeed and letters are replayed, everything drains, although the receiver and the store stay full.
//
// jobs_model_test.cc has the failures of the disk. PIPIT_JOB_SEEDS=FIRST:COUNT chooses other seeds.
#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/api/letter_choice.h"
#include "protocol/jetstream/dead_letter.h"
#include "tests/jetstream/jobs_server.h"

namespace pipit::js::jobs_test {
namespace {

class Outage {
 public:
  explicit Outage(uint64_t seed) : random_(seed), vfs_(seed ^ 0x5eed), is_large_(seed % 16 == 0) {
    choose_queue();
    choose_receiver();
    plan_.consumer.max_deliver = static_cast<int64_t>(1 + below(3));
    plan_.consumer.max_ack_pending = is_large_ ? kMany : static_cast<int64_t>(2 + below(12));
    plan_.consumer.metadata.emplace(kNakDelaysKey, "5s");
    has_keys_ = below(3) != 0;
    if (has_keys_) plan_.consumer.metadata.emplace(kParallelKeysKey, "3");
  }

  // Empty: all promises were kept.
  std::string run() {
    for (uint64_t left = 2 + below(3); left > 0 && fault_.empty(); --left) live(left == 1);
    return fault_;
  }

 private:
  static constexpr int64_t kSecond = 1'000'000'000, kAckWait = 30 * kSecond;
  // More than one order takes.
  static constexpr int kMany = kLettersAtOnce + 100;

  struct Job {
    std::string key = {};
    bool is_stored = false;
    bool is_acked = false;
    bool may_be_gone = false;    // a limit or a request has removed it
    bool is_terminated = false;  // its latest delivery, and that was confirmed
    int64_t delayed_ns = 0;      // the end of its delay
  };
  struct Work {
    std::string name, reply;
    bool is_replay = false;
    int64_t due_ns = 0;
  };
  using Names = std::multiset<std::string>;

  // Compilers evaluate arguments in different orders, so one call takes at most one random number.
  uint64_t below(uint64_t n) { return random_() % n; }
  void check(bool holds, const std::string& job, const std::string& otherwise) {
    if (!holds && fault_.empty()) fault_ = job + ": " + otherwise;
  }
  void pass(int64_t ns) { clock_.wall += ns, clock_.monotonic += ns; }
  static bool is_in_memory(const StreamConfig& config) {
    return config.storage == StorageKind::memory;
  }

  void choose_queue() {
    constexpr Retention kKinds[] = {Retention::workqueue, Retention::workqueue, Retention::interest,
                                    Retention::limits};
    plan_.queue = Plan().queue;
    plan_.queue.retention = kKinds[below(std::size(kKinds))];
    if (below(4) == 0) plan_.queue.storage = StorageKind::memory;
    plan_.queue_ns = clock_.wall;
  }
  void choose_receiver() {
    plan_.receiver = Plan().receiver;
    if (below(4) == 0) plan_.receiver.storage = StorageKind::memory;
    if (below(2) == 0) limit(plan_.receiver);
    plan_.receiver_ns = clock_.wall;
    plan_.has_receiver = true;
  }
  void limit(StreamConfig& config) {
    config.max_msgs = static_cast<int64_t>(1 + below(6));
    config.discard = below(2) == 0 ? Discard::newest : Discard::oldest;
  }
  bool is_listed() const { return plan_.has_receiver && !plan_.receiver.metadata.empty(); }

  static Names names_in(const SetupRef& stream) {
    Names names;
    for (uint64_t seq = 0; stream;) {
      const auto message = stream->store->next(stream->id, {}, seq);
      if (!message.is_found()) break;
      names.insert(message.value().payload);
      seq = message.value().seq + 1;
    }
    return names;
  }
  void excuse(const Names& before, const Names& after = {}) {
    for (const std::string& name : before)
      if (!after.contains(name)) jobs_.at(name).may_be_gone = true;
  }

  void live(bool is_last) {
    using Fault = sim::SimVfs::Fault;
    vfs_.cold = below(3) == 0;
    vfs_.strike(~uint64_t{0}, Fault::none);
    server_ = std::make_unique<Server>(vfs_, clock_, plan_);
    if (is_in_memory(plan_.queue)) expects_receiver_ = is_listed();
    const bool is_kill = below(2) == 0;
    const uint64_t count = 40 + below(80), end = is_last ? count : count - below(10);
    for (uint64_t i = 0; i < count && fault_.empty() && !vfs_.is_off(); ++i) {
      if (i == end) vfs_.strike(vfs_.calls() + 1 + below(20), is_kill ? Fault::killed : Fault::off);
      pass(kSecond / 50);
      if (is_large_ && i == 20 && jobs_.size() < kMany)
        fail_many();
      else if (i < end && below(8) == 0)
        operate();
      else
        work();
      step(below(16));
    }
    if (is_last) return drain();
    if (is_in_memory(plan_.queue)) excuse(names_in(server_->queue));
    if (is_in_memory(plan_.receiver)) excuse(letters_), forget_receiver();
    server_.reset();
    is_kill ? vfs_.kill() : vfs_.power_cut();
    pass(kSecond);
    if (is_in_memory(plan_.queue)) plan_.queue_ns = clock_.wall;
    forget_work();
  }

  void step(uint64_t steps) {
    for (; steps > 0 && !vfs_.is_off(); --steps) server_->step(below(Server::kParts)), look();
  }
  void settle() {
    for (uint64_t i = 0; i < 8 * Server::kParts; ++i) server_->step(i % Server::kParts), look();
  }
  void forget_work() {
    work_.clear();
    for (auto& [name, job] : jobs_) job.delayed_ns = 0;
  }
  void forget_receiver() {
    plan_.has_receiver = false;
    letters_.clear();
    last_letter_ = 0;
  }

  // -- Publishers and workers
  void work() {
    const uint64_t what = below(100);
    if (what < 22) {
      publish(std::to_string(below(4)));
    } else if (what < 47) {
      const uint64_t batch = 1 + below(5);
      server_->pull(batch, below(2) == 0 ? R"("no_wait":true)" : R"("expires":200000000)");
    } else if (what < 85) {
      constexpr std::string_view kWords[] = {"+ACK", "-NAK", "-NAK", "+TERM", "+TERM"};
      answer(kWords[below(std::size(kWords))]);
    } else if (what < 88) {
      pass(below(3) == 0 ? 2 * kAckWait : 5 * kSecond);
    } else if (what < 97) {
      replay(below(2) == 0 ? 0 : last_letter_);
    } else if (!old_replays_.empty()) {
      // A slow worker acknowledges a replay that may have ended, or be of an earlier queue.
      const Work late = old_replays_[below(old_replays_.size())];
      jobs_.at(late.name).is_acked = true;
      for (Work& each : work_)
        if (each.name == late.name) each.due_ns = 0;
      server_->consumers().receive({late.reply, {}, {}, "+ACK"});
    }
  }

  void publish(const std::string& key) {
    const std::string name = "job" + std::to_string(jobs_.size());
    jobs_[name].key = has_keys_ ? key : name;
    server_->stream().receive({"q." + name + '.' + key, "stored." + name, {}, name});
  }

  void fail_many() {
    for (int i = 0; i < kMany; ++i) publish("many" + std::to_string(i));
    settle();
    server_->pull(kMany);
    settle();
    while (answer(below(8) == 0 ? "-NAK" : "+TERM")) {
    }
  }

  // False: no worker has a job.
  bool answer(std::string_view word) {
    if (work_.empty()) return false;
    std::swap(work_[below(work_.size())], work_.back());
    const Work done = std::move(work_.back());
    work_.pop_back();
    Job& job = jobs_.at(done.name);
    const bool is_in_time = clock_.wall < done.due_ns, is_term = word == "+TERM";
    job.is_acked |= word == "+ACK";
    job.may_be_gone |= is_term && !expects_receiver_ && !done.is_replay;
    if (word == "-NAK" && is_in_time && !done.is_replay) job.delayed_ns = clock_.wall + 5 * kSecond;
    server_->consumers().receive(
        {done.reply,
         is_term && is_in_time && !done.is_replay ? "terminated." + done.name : "",
         {},
         std::string(word) + (is_term ? ' ' + done.name : "")});
    return true;
  }

  void replay(uint64_t from) {
    if (!is_listed()) return;
    ReplayRequest request;
    request.from_seq = from;
    auto order = choose_letters(*server_->receiver, *server_->queue, "c", request);
    if (order) (void)server_->consumers().replay("c", order.value());
  }

  // -- The operator
  void operate() {
    server_->commit();
    look();
    const Names queued = names_in(server_->queue), letters = letters_;
    const uint64_t what = below(12);
    if (what < 4)
      change_queue(what);
    else if (what < 7)
      change_consumer(what - 4, queued);
    else if (what < 11)
      change_receiver(what - 7);
    else
      server_->store_limit = below(2) == 0 ? 0 : INT64_MAX;
    // An update of the consumer is synced, as the operator's next request would be.
    server_->update_consumer(plan_.consumer);
    if (what < 4) excuse(queued, names_in(server_->queue));
    letters_ = names_in(server_->receiver);
    if (what >= 7) excuse(letters, letters_);
  }

  void change_queue(uint64_t how) {
    SetupRef& queue = server_->queue;
    if (how == 0) {
      server_->remove(queue);
      choose_queue();
      queue = server_->create(plan_.queue, plan_.queue_ns);
      return add_consumer();
    }
    const store::StreamState state = queue->store->state(queue->id).value();
    if (how == 1) {
      // The limit removes the oldest jobs, and is then lifted again.
      StreamConfig limited = plan_.queue;
      limited.max_msgs = static_cast<int64_t>(1 + below(6));
      server_->update(queue, limited);
      server_->update(queue, plan_.queue);
    } else if (how == 2) {
      (void)queue->store->purge(queue->id, {}, 0, below(3));
    } else {
      const uint64_t seq = state.first_seq + below(3);
      (void)queue->store->remove(queue->id, {seq, seq}, false);
    }
    server_->commit();
    if (how == 2)
      server_->consumers().purged(queue->store->state(queue->id).value().first_seq);
    else
      server_->consumers().messages_went();
  }

  void add_consumer() {
    server_->add_consumer(plan_.consumer, clock_.wall);
    expects_receiver_ = is_listed();
    forget_work();
  }

  void change_consumer(uint64_t how, const Names& queued) {
    if (how == 0) {
      plan_.consumer.ack_wait_ns = plan_.consumer.ack_wait_ns == kAckWait ? 2 * kAckWait : kAckWait;
      return;
    }
    may_repeat_ = true;
    if (how == 1) {
      const auto start = start_again(*server_->queue, plan_.consumer, 1);
      REQUIRE(server_->consumers().reset("c", 1, start.value()).ok());
      return forget_work();
    }
    if (plan_.queue.retention == Retention::interest) excuse(queued);
    (void)server_->consumers().remove("c");
    add_consumer();
  }

  void change_receiver(uint64_t how) {
    SetupRef& receiver = server_->receiver;
    if (!plan_.has_receiver) {
      choose_receiver();
      receiver = server_->create(plan_.receiver, plan_.receiver_ns);
    } else if (how == 0) {
      server_->remove(receiver);
      return forget_receiver();
    } else if (how == 1) {
      (void)receiver->store->purge(receiver->id, {}, 0, below(3));
    } else {
      if (how == 2 && is_listed()) {
        plan_.receiver.metadata.clear();
        expects_receiver_ = false;
      } else {
        plan_.receiver.metadata = Plan().receiver.metadata;
        limit(plan_.receiver);
      }
      server_->update(receiver, plan_.receiver);
    }
    expects_receiver_ |= is_listed();
  }

  // -- What the model sees
  void look() {
    for (const Heard& heard : std::exchange(server_->clients.heard, {})) {
      const std::string name = heard.to.substr(heard.to.find('.') + 1);
      if (heard.to.starts_with("stored."))
        jobs_.at(name).is_stored = heard.payload.find("error") == std::string::npos;
      if (heard.to.starts_with("terminated.")) jobs_.at(name).is_terminated = true;
      if (heard.to == "pulled" && !heard.reply.empty()) take_job(heard);
    }
    if (server_->receiver && !vfs_.is_off()) look_at_letters(*server_->receiver);
  }

  void take_job(const Heard& heard) {
    const Work taken{heard.payload, heard.reply, letter::read(heard.headers).has_value(),
                     clock_.wall + kAckWait - kSecond / 1000};
    Job& job = jobs_.at(taken.name);
    std::erase_if(work_, [&](const Work& each) {
      return each.name == taken.name && each.is_replay == taken.is_replay;
    });
    for (const Work& other : work_)
      check(other.name == taken.name || jobs_.at(other.name).key != job.key ||
                clock_.wall >= other.due_ns,
            taken.name, "it is in work together with " + other.name);
    check(taken.is_replay || clock_.wall >= job.delayed_ns, taken.name, "its delay was cut short");
    job.is_terminated = false;
    work_.push_back(taken);
    if (taken.is_replay) old_replays_.push_back(taken);
  }

  void look_at_letters(const StreamSetup& receiver) {
    const store::CommittedState state = receiver.store->committed(receiver.id).value();
    if (state.last_seq == last_letter_) return;
    uint64_t unseen = state.last_seq - last_letter_, first_letters = 0;
    for (;;) {
      const auto message = receiver.store->next(receiver.id, {}, last_letter_ + 1);
      if (!message.is_found()) break;
      const std::string& name = message.value().payload;
      const letter::Fields fields = letter::read(message.value().headers).value();
      check(fields.reason == letter::kTerminated ? fields.text == name
                                                 : may_repeat_ || !jobs_.at(name).is_terminated,
            name, "its letter has lost the reason");
      first_letters += letters_.contains(name) ? 0 : 1;
      last_letter_ = message.value().seq;
      --unseen;
    }
    last_letter_ = state.last_seq;
    const Names before = std::exchange(letters_, names_in(server_->receiver));
    if (receiver.config.max_msgs < 0 || receiver.config.discard != Discard::oldest) return;
    // The limit has removed these as soon as they came.
    unseen_letters_ += unseen;
    const auto pushed_out = std::ranges::count_if(before, [this](const std::string& name) {
      return !letters_.contains(name) && !jobs_.at(name).is_acked;
    });
    check(may_repeat_ || static_cast<uint64_t>(pushed_out) <= first_letters + unseen,
          "the receiver", "a replay has cost another letter");
    excuse(before, letters_);
  }

  // The operator only sees to it that there is a receiver. Workers acknowledge all that comes.
  void drain() {
    server_->commit();
    look();
    if (plan_.has_receiver && is_in_memory(plan_.receiver) && !is_in_memory(plan_.queue))
      excuse(letters_), change_receiver(0);
    if (!plan_.has_receiver) {
      plan_.receiver = Plan().receiver;
      plan_.has_receiver = true;
      server_->receiver = server_->create(plan_.receiver, clock_.wall);
    }
    plan_.receiver.metadata = Plan().receiver.metadata;
    if (is_large_) plan_.receiver.max_msgs = -1;
    server_->update(server_->receiver, plan_.receiver);
    // Finished jobs make no room in these stores.
    if (is_large_ || plan_.queue.retention == Retention::limits || is_in_memory(plan_.queue))
      server_->store_limit = INT64_MAX;
    settle();
    for (const Names letters = names_in(server_->receiver); const std::string& name : letters)
      check(may_repeat_ || letters.count(name) == 1, name, "it has two letters");
    for (int idle = 0; idle < 4 && fault_.empty(); ++idle) {
      if (idle > 0) pass(2 * kAckWait);
      replay(0);
      server_->pull(kMany);
      settle();
      while (answer("+ACK")) idle = -1;
    }
    const auto report = server_->consumers().report("c");
    const JobFigures& left = *report->jobs;
    check(report->ack_pending + report->given_up + left.dying + left.replaying + left.held +
                  left.active_keys ==
              0,
          "the consumer", "it does not get on");
    check(server_->count(server_->receiver) == 0, "the receiver", "letters are stranded");
    check(plan_.queue.retention == Retention::limits || server_->count(server_->queue) == 0,
          "the queue", "jobs are left");
    for (const auto& [name, job] : jobs_)
      if (job.is_stored && !job.is_acked && !job.may_be_gone)
        check(unseen_letters_-- > 0, name, "it was lost");
  }

  std::mt19937_64 random_;
  sim::SimClock clock_;
  sim::SimVfs vfs_;
  const bool is_large_;
  Plan plan_;  // as the operator has changed it
  bool has_keys_ = false;
  bool expects_receiver_ = true;  // else +TERM deletes a job
  bool may_repeat_ = false;       // a reset or a new consumer may deliver jobs that have letters
  std::unique_ptr<Server> server_;
  std::map<std::string, Job> jobs_;  // by payload
  std::vector<Work> work_, old_replays_;
  Names letters_;  // when the latest one came
  uint64_t last_letter_ = 0, unseen_letters_ = 0;
  std::string fault_;
};

TEST_CASE("job queues come through an outage whole, and recover") {
  const auto [first, count] = chosen_seeds(60);
  for (uint64_t seed = first; seed < first + count; ++seed) {
    CAPTURE(seed);
    CHECK(Outage(seed).run() == "");
  }
}

}  // namespace
}  // namespace pipit::js::jobs_test
