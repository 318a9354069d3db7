// Scenes of failure_sweep.cc which prove that only stored messages are acknowledged. Their outages span several commits, their
// streams share one reactor, and their publishers do not wait for replies.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "protocol/rfc3339.h"
#include "tests/sim/scene_steps.h"

namespace pipit::sim {
namespace {

// Sends publishes, and remembers those that are acknowledged. A subject begins with the name of its stream.
class Publisher {
 public:
  // `ending` is that of the reply subject.
  void send(SimJetStream& server, const std::string& subject, const std::string& payload,
            const std::string& headers = {}, const std::string& ending = {}) {
    waiting_.push_back({subject, payload, server.send(subject, payload, headers, ending)});
  }
  // Each publish must get its reply without waiting for the disk to recover.
  void collect(SimJetStream& server) {
    server.settle();
    for (const Sent& each : std::exchange(waiting_, {})) {
      const std::vector<Received> replies = server.take(each.inbox);
      expect(!replies.empty(), each.payload + " has no reply");
      if (std::ranges::all_of(replies, is_success, &Received::payload))
        acknowledged_.push_back(each);
    }
  }
  // Checks the acknowledged payloads of the subjects that begin with `prefix`.
  void expect_once(const std::string& prefix, const Texts& found) const {
    for (const Sent& each : acknowledged_)
      expect(!each.subject.starts_with(prefix) || std::ranges::count(found, each.payload) == 1,
             each.payload + " is acknowledged, but these are stored:" + joined(found));
  }

 private:
  struct Sent {
    std::string subject, payload, inbox;
  };
  std::vector<Sent> waiting_, acknowledged_;
};

std::string with_id(const std::string& id) { return "Nats-Msg-Id: " + id + "\r\n"; }

std::string due_in_a_second() {
  return "Nats-Schedule: @at " + proto::format_unix_ns(SimClock().wall + SimJetStream::kSecondNs) +
         "\r\nNats-Schedule-Target: S.out\r\n";
}

// Key purges and repeated ids wait for the tickets of earlier writes, which may already have failed.
class Outages final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "ORDERS");
    create(server, "KEYS", R"("allow_rollup_hdrs":true,"max_msgs_per_subject":5)");
    fill(server, "KEYS.a", {"v1", "v2"});
  }
  void act(SimJetStream& server) override {
    for (const std::string& order : numbered("o", 4)) {
      publisher_.send(server, "KEYS.a", "purge", "Nats-Rollup: sub\r\n");
      publisher_.send(server, "ORDERS.a", order, with_id(order));
      (void)server.commit();
      publisher_.send(server, "ORDERS.a", "o1", with_id("o1"));
      publisher_.collect(server);
      server.pass(1);
    }
  }
  void finish(SimJetStream& server) override {
    must(server.request("ORDERS.a", "o1", with_id("o1")));
    publisher_.expect_once("ORDERS.", payloads(server, "ORDERS"));
  }
  Publisher publisher_;
};

// The retry arrives while the original waits for its commit.
class RetriedBatches final : public Scene {
  void prepare(SimJetStream& server) override { create(server, "S", R"("allow_batched":true)"); }
  void act(SimJetStream& server) override {
    for (const std::string gaps : {"fail", "ok"}) {
      for (const std::string batch : {".first", ".retry"})
        publisher_.send(server, "S.a", gaps, with_id(gaps), batch + ".10." + gaps + ".1.2.$FI");
      publisher_.collect(server);
      server.pass(1);
    }
  }
  void finish(SimJetStream& server) override {
    publisher_.expect_once("S.", payloads(server, "S"));
  }
  Publisher publisher_;
};

// The long subjects fill several segments, so a commit can end between a schedule and its timer entry.
class NewSchedules final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "S", R"("allow_msg_schedules":true)");
  }
  void act(SimJetStream& server) override { publish(server); }
  // A retry is a duplicate if the schedule was stored, so that schedule must run, too.
  void finish(SimJetStream& server) override {
    publish(server);
    server.pass(2);
    publisher_.expect_once("S.", payloads(server, "S", "S.out"));
  }
  void publish(SimJetStream& server) {
    for (const std::string& job : numbered("j", 7))
      publisher_.send(server, "S." + job + std::string(1900, 'x'), job,
                      with_id(job) + due_in_a_second());
    publisher_.collect(server);
  }
  Publisher publisher_;
};

// The commit of a schedule's message fails while the reactor is still running that schedule.
class RunningSchedules final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "S", R"("allow_msg_schedules":true)");
    must(server.request("S.later", "job", due_in_a_second()));
  }
  void act(SimJetStream& server) override {
    server.commit_after_rollups();
    server.pass(2);
  }
  void finish(SimJetStream& server) override {
    const Texts sent = payloads(server, "S", "S.out");
    expect(sent == Texts{"job"}, "the schedule has sent:" + joined(sent));
  }
};

// An interest stream remembers the id of a message that no consumer wants. A rollback has to undo that.
class SkippedMessages final : public Scene {
  void prepare(SimJetStream& server) override { create(server, "S", R"("retention":"interest")"); }
  void act(SimJetStream& server) override {
    was_refused_ = !is_success(server.request("S.a", "m", with_id("m")));
  }
  void finish(SimJetStream& server) override {
    // A crash before the rollback leaves the publish in effect, with its sequence and its id.
    if (!std::exchange(has_retried_, true) && was_refused_)
      was_refused_ = has(server.api("STREAM.INFO.S"), R"("last_seq":0,)");
    must(add_consumer(server, "S", "c"));
    must(server.request("S.a", "m", with_id("m")));
    expect_payloads(server, "S", was_refused_ ? Texts{"m"} : Texts{});
  }
  bool was_refused_ = false, has_retried_ = false;
};

}  // namespace

std::vector<NamedScene> confirmation_scenes() {
  return {named<Outages>("outages"), named<RetriedBatches>("retried_batches"),
          named<NewSchedules>("new_schedules"), named<RunningSchedules>("running_schedules"),
          named<SkippedMessages>("skipped_messages")};
}

}  // namespace pipit::sim
