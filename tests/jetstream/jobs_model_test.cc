// Job queues under random operations, with kills, power cuts, a disk that fails, and a full store or receiver, beside a model
// of what workers were promised:
//
// - each job ends acknowledged or as exactly one letter, and leaves its queue;
// - a job with a letter comes again only by a replay, and its letter goes when it is done or has a new one;
// - no two jobs of a key are in work at once, except after ack_wait, and those of a key come in order.
//
// It also has to notice a fault that is planted in each step. PIPIT_JOB_SEEDS=FIRST:COUNT chooses other seeds.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "jetstream/api/letter_choice.h"
#include "protocol/jetstream/dead_letter.h"
#include "tests/jetstream/jobs_server.h"
#include "tests/sim/clock_steps.h"

namespace pipit::js::jobs_test {
namespace {

constexpr int64_t kMillisecondNs = 1'000'000, kSecondNs = 1000 * kMillisecondNs;

class Episode {
 public:
  Episode(uint64_t seed, Planted planted) : random_(seed), vfs_(seed ^ 0x5eed) {
    plan_.planted = planted;
    constexpr Retention kKinds[] = {Retention::workqueue, Retention::workqueue, Retention::interest,
                                    Retention::limits};
    plan_.queue.retention = kKinds[below(std::size(kKinds))];
    if (below(3) == 0) plan_.receiver.max_msgs = 4, plan_.receiver.discard = Discard::newest;
    if (below(4) == 0) plan_.receiver.persist_mode = PersistMode::async;
    plan_.consumer.max_deliver = static_cast<int64_t>(1 + below(3));
    plan_.consumer.max_ack_pending = static_cast<int64_t>(2 + below(12));
    if (below(2) == 0) plan_.consumer.metadata.emplace(kNakDelaysKey, "0,5s");
    key_kind_ = below(4);
    if (key_kind_ != 0)
      plan_.consumer.metadata.emplace(kParallelKeysKey, key_kind_ == 1 ? "subject" : "2");
  }

  // Empty: all promises were kept.
  std::string run() {
    for (uint64_t left = 3 + below(4); left > 0 && fault_.empty(); --left) live(left == 1);
    return fault_;
  }

 private:
  struct Job {
    std::string key;
    uint64_t seq = 0;       // 0: its publisher was not told that it is stored
    std::string reply;      // empty: no worker has it
    int64_t due_ns = 0;     // of that delivery
    bool is_acked = false;  // its latest delivery
    bool is_acked_in_time = false;
    bool is_done = false;      // and that was confirmed
    bool has_ended = false;    // once, by an acknowledgement or a failure for good
    bool is_last = false;      // it has had as many deliveries as it may
    uint64_t letter = 0;       // the latest one
    bool is_replayed = false;  // that letter may be
  };
  struct Letter {
    uint64_t seq = 0;
    int64_t date_ns = 0;
    bool is_old = false;  // by the clock it was over a day old at a restart
  };

  // Compilers evaluate arguments in different orders, so one call takes at most one random number.
  uint64_t below(uint64_t n) { return random_() % n; }
  void check(bool holds, const std::string& job, const std::string& otherwise) {
    if (!holds && fault_.empty()) fault_ = job + ": " + otherwise;
  }
  void pass(int64_t ns) { clock_.wall += ns, clock_.monotonic += ns; }

  void live(bool is_last) {
    using Fault = sim::SimVfs::Fault;
    vfs_.cold = below(3) == 0;
    vfs_.strike(~uint64_t{0}, Fault::none);
    server_ = std::make_unique<Server>(vfs_, clock_, plan_);
    const bool is_kill = below(2) == 0;
    const uint64_t count = 30 + below(90), end = below(count);
    for (uint64_t i = 0; i < count && fault_.empty() && !vfs_.is_off(); ++i) {
      constexpr Fault kPassing[] = {Fault::io, Fault::full, Fault::lost_sync};
      if (i == end && !is_last && below(3) > 0) {
        vfs_.strike(vfs_.calls() + 1 + below(20), is_kill ? Fault::killed : Fault::off);
      } else if (i < end && below(50) == 0) {
        const uint64_t call = vfs_.calls() + 1 + below(4);
        vfs_.strike(call, kPassing[below(std::size(kPassing))]);
      }
      steps_.maybe(25);
      pass(20 * kMillisecondNs);
      act();
      for (uint64_t steps = below(16); steps > 0 && !vfs_.is_off(); --steps) {
        server_->step(below(Server::kParts));
        look();
      }
    }
    if (is_last) finish();
    server_.reset();
    is_kill ? vfs_.kill() : vfs_.power_cut();
    pass(below(2) == 0 ? kSecondNs : 3600 * kSecondNs);
    const int64_t end_ns = clock_.wall;
    steps_.maybe(3);
    // After a restart, a step forward can look like time that has passed.
    for (auto& [id, letter] : ids_)
      letter.is_old |= std::max(end_ns, clock_.wall) - letter.date_ns > kLetterIdLifeNs;
    for (auto& [name, job] : jobs_) job.reply.clear();
  }

  void act() {
    const uint64_t what = below(100);
    if (what < 20) {
      // Now and then more jobs of one key than it keeps the sequences of.
      const std::string key = std::to_string(below(4));
      for (int left = below(200) == 0 ? 70 : 1; left > 0; --left) publish(key);
    } else if (what < 45) {
      const uint64_t batch = 1 + below(5);
      server_->pull(batch, below(2) == 0 ? R"("no_wait":true)" : R"("expires":200000000)");
    } else if (what < 84) {
      constexpr std::string_view kWords[] = {"+ACK", "+ACK", "-NAK", "-NAK", "+TERM no"};
      answer(kWords[below(std::size(kWords))], below(2) == 0);
    } else if (what < 87) {
      pass(below(3) == 0 ? plan_.consumer.ack_wait_ns : 5 * kSecondNs);
    } else if (what < 94) {
      replay();
    } else if (what < 97) {
      if (last_letter_ > 0)
        delete_letter(last_letter_ - below(std::min<uint64_t>(last_letter_, 3)));
    } else {
      server_->store_limit = below(3) == 0 ? 0 : INT64_MAX;
    }
  }

  void publish(const std::string& key) {
    const std::string name = "job" + std::to_string(jobs_.size());
    const std::string subject = "q." + key + (below(2) == 0 ? ".a" : ".b");
    jobs_[name].key = key_kind_ == 0 ? name : key_kind_ == 1 ? subject : key;
    server_->stream().receive({subject, "stored." + name, {}, name});
  }

  // False: no worker has a job.
  bool answer(std::string_view word, bool wants_confirmation) {
    std::vector<std::string> in_work;
    for (const auto& [name, job] : jobs_)
      if (!job.reply.empty()) in_work.push_back(name);
    if (in_work.empty()) return false;
    const std::string& name = in_work[below(in_work.size())];
    Job& job = jobs_[name];
    const bool is_ack = word == "+ACK";
    job.is_acked = is_ack;
    job.is_acked_in_time = is_ack && clock_.monotonic < job.due_ns;
    // A dying job holds no key.
    job.has_ended |= word != "-NAK";
    server_->consumers().receive({std::exchange(job.reply, {}),
                                  wants_confirmation && is_ack ? "confirmed." + name : "",
                                  {},
                                  word});
    return true;
  }

  void replay() {
    ReplayRequest request;
    request.seqs.emplace();
    for (auto& [name, job] : jobs_) {
      if (job.letter == 0 || job.is_acked || below(2) == 0) continue;
      request.seqs->push_back(static_cast<int64_t>(job.letter));
      job.is_replayed = true;
    }
    auto order = choose_letters(*server_->receiver, *server_->queue, "c", request);
    if (order) (void)server_->consumers().replay("c", order.value());
  }

  void delete_letter(uint64_t seq) {
    deleted_.insert(seq);
    (void)server_->files->remove(server_->receiver->id, {seq, seq}, false);
  }

  // The store keeps the id of a deleted letter for a day.
  bool may_be_forgotten(const std::string& id) {
    const auto found = ids_.find(id);
    return found != ids_.end() && found->second.is_old &&
           !server_->files->read(server_->receiver->id, found->second.seq).is_found();
  }

  void look() {
    for (const Heard& heard : std::exchange(server_->clients.heard, {})) {
      const std::string name = heard.to.substr(heard.to.find('.') + 1);
      if (heard.to.starts_with("stored.") && heard.payload.find("error") == std::string::npos)
        jobs_[name].seq = std::stoull(heard.payload.substr(heard.payload.find("\"seq\":") + 6));
      if (heard.to.starts_with("confirmed.")) jobs_[name].is_done |= jobs_[name].is_acked_in_time;
      if (heard.to == "pulled" && !heard.reply.empty()) take_job(heard);
    }
    for (;;) {
      const auto message = server_->files->next(server_->receiver->id, {}, last_letter_ + 1);
      if (!message.is_found()) break;
      const std::string& name = message.value().payload;
      Job& job = jobs_.at(name);
      const std::string id(letter::read(message.value().headers).value().id);
      if (!may_be_forgotten(id)) {
        check(job.letter == 0 || job.is_replayed, name, "it has a second letter");
        check(!ids_.contains(id), name, "its letter was stored twice");
      }
      ids_[id] = {message.value().seq, clock_.wall, false};
      check(!job.is_done, name, "it has a letter, though its acknowledgement was confirmed");
      job.letter = last_letter_ = message.value().seq;
      job.has_ended = true;
      job.is_replayed = job.is_acked = false;
    }
  }

  void take_job(const Heard& heard) {
    const std::string& name = heard.payload;
    Job& job = jobs_.at(name);
    const uint64_t seq = parse_ack_subject(heard.reply).value().stream_seq;
    const bool is_replay = letter::read(heard.headers).has_value();
    check(!job.is_done, name, "it was delivered after its acknowledgement was confirmed");
    check(is_replay ? job.is_replayed : job.letter == 0, name,
          "it was delivered, though it has a letter");
    for (const auto& [other_name, other] : jobs_) {
      if (other.key != job.key) continue;
      check(other.reply.empty() || clock_.monotonic >= other.due_ns, name,
            "it is in work together with " + other_name);
      check(is_replay || other.seq == 0 || other.seq >= seq || other.has_ended || other.is_last,
            name, "it has overtaken " + other_name);
    }
    job.is_last |= parse_ack_subject(heard.reply).value().deliveries ==
                   static_cast<uint64_t>(plan_.consumer.max_deliver);
    job.reply = heard.reply;
    job.due_ns = clock_.monotonic + plan_.consumer.ack_wait_ns - kMillisecondNs;
    job.is_acked = job.is_acked_in_time = false;
  }

  std::vector<store::StoredMessage> letters() {
    std::vector<store::StoredMessage> all;
    for (;;) {
      auto message =
          server_->files->next(server_->receiver->id, {}, all.empty() ? 0 : all.back().seq + 1);
      if (!message.is_found()) return all;
      all.push_back(std::move(message).value());
    }
  }

  // The disk works and has room, and workers acknowledge all that comes.
  void finish() {
    vfs_.strike(~uint64_t{0}, sim::SimVfs::Fault::none);
    server_->store_limit = INT64_MAX;
    for (int idle = 0; idle < 4 && fault_.empty(); ++idle) {
      if (idle > 0) pass(plan_.consumer.ack_wait_ns);
      server_->pull(100);
      for (uint64_t i = 0; i < 12 * Server::kParts; ++i) server_->step(i % Server::kParts), look();
      while (answer("+ACK", true)) idle = -1;
      const auto report = server_->consumers().report("c");
      look();  // a report lets the consumer deliver
      if (report->jobs->refusal.empty() || plan_.receiver.max_msgs < 0) continue;
      for (const auto& each : letters()) delete_letter(each.seq), idle = 0;
    }
    std::map<std::string, std::set<uint64_t>> stored;
    for (const auto& each : letters()) stored[each.payload].insert(each.seq);
    for (const auto& [name, job] : jobs_) {
      const std::set<uint64_t>& its = stored[name];
      check(
          job.seq == 0 || job.is_acked || its.contains(job.letter) || deleted_.contains(job.letter),
          name, "it was lost");
      // A power cut may undo a deletion in such a stream.
      if (plan_.receiver.persist_mode == PersistMode::async) continue;
      check(its.size() <= (job.is_done ? 0 : 1), name, "an old letter is left");
    }
    const auto report = server_->consumers().report("c");
    const JobFigures& left = *report->jobs;
    check(report->ack_pending + report->given_up + left.dying + left.replaying + left.held +
                  left.active_keys ==
              0,
          "the consumer", "it is not idle");
    check(plan_.queue.retention == Retention::limits || server_->count(server_->queue) == 0,
          "the queue", "jobs are left");
  }

  std::mt19937_64 random_;
  sim::SimClock clock_;
  sim::ClockSteps steps_{clock_, std::mt19937_64(random_)()};
  sim::SimVfs vfs_;
  Plan plan_;
  uint64_t key_kind_ = 0;
  std::unique_ptr<Server> server_;
  std::map<std::string, Job> jobs_;  // by payload
  std::map<std::string, Letter> ids_;
  std::set<uint64_t> deleted_;  // letters that the test has tried to delete
  uint64_t last_letter_ = 0;
  std::string fault_;
};

TEST_CASE("job queues keep their promises over kills, power cuts and a full store") {
  const auto [first, count] = chosen_seeds(60);
  for (uint64_t seed = first; seed < first + count; ++seed) {
    CAPTURE(seed);
    CHECK(Episode(seed, Planted::none).run() == "");
  }
}

TEST_CASE("job queues have a model that notices a fault in each step") {
  for (const Planted planted :
       {Planted::note_not_written, Planted::letter_not_synced, Planted::id_forgotten,
        Planted::job_not_removed, Planted::letter_not_removed, Planted::held_job_skipped}) {
    constexpr uint64_t kSeeds = 300;
    uint64_t seed = 1;
    std::string fault;
    while (seed <= kSeeds && (fault = Episode(seed, planted).run()).empty()) ++seed;
    INFO("planted ", static_cast<int>(planted), ", seed ", seed, ", ", fault);
    CHECK_FALSE(fault.empty());
    if (std::getenv("PIPIT_JOB_SEEDS") != nullptr) MESSAGE("noticed");
  }
}

TEST_CASE("job queues sync a dead letter also in a store that is synced by an interval") {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    sim::SimVfs vfs{seed};
    sim::SimClock clock;
    Plan plan;
    plan.sync_always = false;
    auto server = std::make_unique<Server>(vfs, clock, plan);
    server->stream().receive({"q.a", {}, {}, "job"});
    server->settle();
    server->pull(1);
    server->settle();
    server->consumers().receive({server->clients.heard.at(0).reply, {}, {}, "+TERM"});
    server->settle();
    REQUIRE(server->count(server->queue) == 0);
    server.reset();
    vfs.power_cut();
    server = std::make_unique<Server>(vfs, clock, plan);
    server->settle();
    CHECK(server->count(server->receiver) == 1);
    CHECK(server->count(server->queue) == 0);
  }
}

}  // namespace
}  // namespace pipit::js::jobs_test
