#include "tests/sim/failure_scenes.h"

#include <algorithm>
#include <map>
#include <set>

#include "jetstream/config/job_keys.h"
#include "jetstream/store/records/record_block.h"
#include "jetstream/transfer/backup_writer.h"
#include "protocol/rfc3339.h"
#include "tests/sim/scene_steps.h"

namespace pipit::sim {
namespace {

// A client of one consumer, which confirms its acknowledgements.
class Worker {
 public:
  Worker(const std::string& stream, const std::string& name)
      : next_("$JS.API.CONSUMER.MSG.NEXT." + stream + '.' + name) {}

  // For a second. `answer` is sent for each message, unless it is empty.
  void work(SimJetStream& server, int batch, const std::string& answer = "+ACK") {
    const std::string inbox =
        server.send(next_, R"({"expires":900000000,"batch":)" + std::to_string(batch) + '}');
    server.settle();
    server.pass(1);
    std::vector<std::pair<std::string, std::string>> asked;
    for (const Received& message : server.take(inbox)) {
      if (message.reply.empty()) continue;
      expect(!confirmed_.contains(message.payload),
             message.payload + " came after its confirmed acknowledgement");
      seen_.insert(message.payload);
      if (!answer.empty()) asked.emplace_back(message.payload, server.send(message.reply, answer));
    }
    server.settle();
    for (const auto& [payload, reply] : asked)
      if (!server.take(reply).empty() && answer == "+ACK") confirmed_.insert(payload);
  }
  void drain(SimJetStream& server, const std::string& answer = "+ACK") {
    for (int round = 0; round < 2; ++round) work(server, 100, answer);
  }
  void expect_seen(const Texts& all) const {
    for (const std::string& each : all) expect(seen_.contains(each), "no worker has got " + each);
  }

 private:
  const std::string next_;
  std::set<std::string> seen_, confirmed_;
};

class Jobs final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "Q", R"("retention":"workqueue")");
    must(add_consumer(server, "Q", "w"));
    fill(server, "Q.a", jobs_);
  }
  void act(SimJetStream& server) override {
    worker_.work(server, 2);
    worker_.work(server, 1, "-NAK");
    if (is_success(server.request("Q.a", "later"))) jobs_.emplace_back("later");
    worker_.work(server, 3);
  }
  void finish(SimJetStream& server) override {
    worker_.drain(server);
    worker_.expect_seen(jobs_);
    expect_payloads(server, "Q", {});
  }
  Texts jobs_ = numbered("job", 6);
  Worker worker_{"Q", "w"};
};

class DeadLetters final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "Q", R"("retention":"workqueue")");
    must(server.api(
        "STREAM.CREATE.D",
        definition("D", R"("metadata":{")" + std::string(js::kDeadLettersKey) + R"(":"Q"})")));
    must(add_consumer(server, "Q", "w"));
    fill(server, "Q.a", jobs_);
  }
  void act(SimJetStream& server) override {
    worker_.work(server, 2, "+TERM");
    server.pass(1);
  }
  void finish(SimJetStream& server) override {
    worker_.drain(server, "+TERM");
    server.pass(2);
    Texts letters = payloads(server, "D");
    std::ranges::sort(letters);
    expect(letters == jobs_, "the letters are" + joined(letters));
    expect_payloads(server, "Q", {});
  }
  const Texts jobs_ = numbered("job", 3);
  Worker worker_{"Q", "w"};
};

// The consumers of an interest stream have different places, which the start has to read.
class Start final : public Scene {
  bool includes_start() const override { return true; }
  void prepare(SimJetStream& server) override {
    create(server, "I", R"("retention":"interest")");
    for (const char* const name : {"fast", "slow"}) must(add_consumer(server, "I", name));
    fill(server, "I.a", events_);
    Worker("I", "fast").work(server, 2);
  }
  void act(SimJetStream& server) override {
    if (is_success(server.request("I.a", "later"))) events_.emplace_back("later");
    const std::string info = server.api("CONSUMER.INFO.I.slow");
    expect(
        !has(info, "consumer not found") && (!is_success(info) || !has(info, "\"num_pending\":0")),
        info);
    fast_.work(server, 1);
  }
  void finish(SimJetStream& server) override {
    fast_.drain(server);
    slow_.drain(server);
    fast_.expect_seen({events_.begin() + 2, events_.end()});
    slow_.expect_seen(events_);
    expect_payloads(server, "I", {});
  }
  Texts events_ = numbered("event", 4);
  Worker fast_{"I", "fast"}, slow_{"I", "slow"};
};

class Conditions final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "K", R"("max_msgs_per_subject":2,"allow_direct":true)");
    for (const char* const key : {"K.a", "K.b", "K.c"}) must(server.request(key, "first"));
  }
  void act(SimJetStream& server) override {
    const std::string expects = "Nats-Expected-Last-Subject-Sequence: ";
    expect(!is_success(server.request("K.a", "again", expects + "0\r\n")),
           "a key was created twice");
    expect(
        !is_success(server.request(
            "K.d", "again", expects + "0\r\nNats-Expected-Last-Subject-Sequence-Subject: K.*\r\n")),
        "a condition on a pattern has passed");
    const std::string updated = server.request("K.b", "second", expects + "2\r\n");
    expect(!has(updated, "wrong last sequence"), updated);
    is_updated_ = is_success(updated);
    for (const std::string& answer :
         {server.request("$JS.API.DIRECT.GET.K.K.c", ""),
          server.request("$JS.API.DIRECT.GET.K", R"({"multi_last":["K.*"]})"),
          server.request("$JS.API.DIRECT.GET.K", R"({"seq":1,"batch":5})"),
          server.api("STREAM.MSG.GET.K", R"({"last_by_subj":"K.*"})"),
          server.api("STREAM.MSG.GET.K", R"({"seq":2,"next_by_subj":"K.c"})")})
      expect(!answer.empty() && !has(answer, "NATS/1.0 404") && !has(answer, "no message found"),
             "a get says: " + answer);
    const std::string info = server.api("STREAM.INFO.K", R"({"subjects_filter":">"})");
    expect(!has(info, "\"messages\":0"), info);
  }
  void finish(SimJetStream& server) override {
    expect(!has(payloads(server, "K"), "again"), "a refused value is stored");
    expect(!is_updated_ || payloads(server, "K", "K.b").back() == "second", "an update is missing");
  }
  bool is_updated_ = false;
};

class Duplicates final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "S", R"("republish":{"src":">","dest":"again.>"})");
    for (const std::string& each : numbered("m", 3))
      must(server.request("S.a", each, "Nats-Msg-Id: " + each + "\r\n"));
    must(server.api("STREAM.MSG.DELETE.S", R"({"seq":1,"no_erase":true})"));
  }
  void act(SimJetStream& server) override {
    const std::string answer =
        server.request("S.a", "m4", "Nats-Msg-Id: m4\r\nNats-Expected-Last-Msg-Id: m3\r\n");
    expect(!has(answer, "wrong last msg"), answer);
    for (const Received& each : server.take("again.S.a"))
      expect(has(each.headers, "Nats-Last-Sequence: 3"), "republished with " + each.headers);
    for (const char* const id : {"m1", "m2"})
      (void)server.request("S.a", id, "Nats-Msg-Id: " + std::string(id) + "\r\n");
  }
  void finish(SimJetStream& server) override {
    for (const std::string& each : numbered("m", 4))
      must(server.request("S.a", each, "Nats-Msg-Id: " + each + "\r\n"));
    expect_payloads(server, "S", {"m2", "m3", "m4"});
  }
};

class Counters final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "C", R"("allow_msg_counter":true)");
    must(server.request("C.a", "", "Nats-Incr: +40\r\n"));
  }
  void act(SimJetStream& server) override {
    (void)server.request("C.a", "", "Nats-Incr: +2\r\nNats-Msg-Id: two\r\n");
  }
  void finish(SimJetStream& server) override {
    must(server.request("C.a", "", "Nats-Incr: +2\r\nNats-Msg-Id: two\r\n"));
    expect_payloads(server, "C", {R"({"val":"40"})", R"({"val":"42"})"});
  }
};

class Watches final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "K", R"("max_msgs_per_subject":3)");
    for (const std::string& key : keys_) fill(server, "K." + key, {"old", key});
  }
  void act(SimJetStream& server) override {
    (void)watch(server);
    watcher_.work(server, 10);
  }
  void finish(SimJetStream& server) override {
    must(watch(server));
    watcher_.drain(server);
    watcher_.expect_seen(keys_);
  }
  static std::string watch(SimJetStream& server) {
    return add_consumer(
        server, "K", "w",
        R"("ack_policy":"explicit","ack_wait":2000000000,"deliver_policy":"last_per_subject","filter_subject":"K.*")");
  }
  const Texts keys_ = numbered("key", 4);
  Worker watcher_{"K", "w"};
};

// Without a cache, the first two rollups take the long way. The third is part of a batch.
class Rollups final : public Scene {
  void prepare(SimJetStream& server) override {
    create(
        server, "K",
        R"("max_msgs_per_subject":5,"allow_rollup_hdrs":true,"allow_msg_ttl":true,"allow_atomic":true)");
    for (const std::string& value : values_)
      for (const std::string& key : keys_) must(server.request(key, value));
  }
  void act(SimJetStream& server) override {
    const std::string purge = "Nats-Rollup: sub\r\nNats-TTL: 5s\r\n";
    for (const std::string& key : {keys_[0], keys_[1]})
      if (is_success(server.request(key, "marker", purge))) purged_.insert(key);
    (void)server.request(keys_[2], "marker",
                         purge + "Nats-Batch-Id: b\r\nNats-Batch-Sequence: 1\r\n");
    if (is_success(server.request(
            "K.other", "x",
            "Nats-Batch-Id: b\r\nNats-Batch-Sequence: 2\r\nNats-Batch-Commit: 1\r\n")))
      purged_.insert(keys_[2]);
  }
  void finish(SimJetStream& server) override {
    for (int round = 0; round < 2; ++round) {
      for (const std::string& key : keys_) {
        const Texts found = payloads(server, "K", key);
        if (found != values_) purged_.insert(key);
        expect(!purged_.contains(key) || found.empty() || found == Texts{"marker"},
               key + " is purged, and has" + joined(found));
      }
      if (round == 0) server.pass(4);
    }
  }
  const Texts keys_ = numbered("K.", 3), values_ = numbered("value", 3);
  std::set<std::string> purged_;
};

class Limits final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "L", R"("max_msgs":5,"max_msgs_per_subject":3)");
    fill(server, "L.a", {"a1", "a2", "a3"});
    fill(server, "L.b", {"b1", "b2"});
  }
  void act(SimJetStream& server) override {
    (void)server.request("L.a", "a4", "Nats-Msg-Id: a4\r\n");
    (void)server.api("STREAM.UPDATE.L",
                     definition("L", R"("max_msgs":4,"max_msgs_per_subject":2)"));
  }
  void finish(SimJetStream& server) override {
    must(server.request("L.a", "a4", "Nats-Msg-Id: a4\r\n"));
    must(
        server.api("STREAM.UPDATE.L", definition("L", R"("max_msgs":4,"max_msgs_per_subject":2)")));
    must(server.request("L.c", "c1", "Nats-Msg-Id: c1\r\n"));
    expect_payloads(server, "L", {"b1", "b2", "a4", "c1"});
  }
};

// Each key that expires leaves a marker, which a watcher needs. T gets its times to live by an update.
class Expiry final : public Scene {
  void prepare(SimJetStream& server) override {
    create(
        server, "E",
        R"("allow_msg_ttl":true,"subject_delete_marker_ttl":3600000000000,"max_msgs_per_subject":1)");
    for (const char* const key : {"E.a", "E.b"})
      must(server.request(key, "short", "Nats-TTL: 1s\r\n"));
    create(server, "O", R"("allow_msg_ttl":true)");
    create(server, "T", R"("sources":[{"name":"O"}])");
    must(server.request("O.a", "short", "Nats-TTL: 2s\r\n"));
    must(server.request("O.b", "lasting"));
  }
  void act(SimJetStream& server) override {
    (void)enable_ttls(server);
    server.pass(2);
  }
  void finish(SimJetStream& server) override {
    must(enable_ttls(server));
    server.pass(1);
    expect_payloads(server, "T", {"lasting"});
    expect_payloads(server, "E", {"", ""});
  }
  static std::string enable_ttls(SimJetStream& server) {
    return server.api("STREAM.UPDATE.T",
                      definition("T", R"("sources":[{"name":"O"}],"allow_msg_ttl":true)"));
  }
};

// The copies have to find their places again, although C has deleted its copies.
class Sources final : public Scene {
  bool includes_start() const override { return true; }
  void prepare(SimJetStream& server) override {
    create(server, "O");
    create(server, "Q", R"("retention":"workqueue")");
    create(server, "M", R"("mirror":{"name":"O"})");
    create(server, "C", R"("sources":[{"name":"O"}])");
    create(server, "W", R"("sources":[{"name":"Q"}])");
    fill(server, "O.a", {"m1", "m2"});
    fill(server, "Q.a", {"m1", "m2"});
    must(server.api("STREAM.PURGE.C"));
  }
  void act(SimJetStream& server) override {
    publish(server);
    server.pass(1);
  }
  void finish(SimJetStream& server) override {
    publish(server);
    server.pass(2);
    for (const char* const stream : {"O", "M", "W"})
      expect_payloads(server, stream, {"m1", "m2", "m3"});
    expect_payloads(server, "C", {"m3"});
    expect_payloads(server, "Q", {});
  }
  static void publish(SimJetStream& server) {
    for (const char* const subject : {"O.a", "Q.a"})
      (void)server.request(subject, "m3", "Nats-Msg-Id: m3\r\n");
  }
};

class Schedules final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "S", R"("allow_msg_schedules":true)");
    must(server.request("S.reading", "latest"));
    const auto at = [](int seconds) {
      return "Nats-Schedule: @at " +
             proto::format_unix_ns(SimClock().wall + seconds * SimJetStream::kSecondNs) + "\r\n";
    };
    must(server.request("S.once", "once", at(1) + "Nats-Schedule-Target: S.out\r\n"));
    must(server.request(
        "S.copy", "",
        at(1) + "Nats-Schedule-Target: S.out\r\nNats-Schedule-Source: S.reading\r\n"));
    must(server.request("S.cancelled", "late", at(4) + "Nats-Schedule-Target: S.late\r\n"));
  }
  void act(SimJetStream& server) override {
    server.pass(2);
    is_cancelled_ = is_success(server.request(
        "S.end", "", "Nats-Scheduler: S.cancelled\r\nNats-Schedule-Next: purge\r\n"));
  }
  void finish(SimJetStream& server) override {
    server.pass(2);
    Texts sent = payloads(server, "S", "S.out");
    std::ranges::sort(sent);
    expect(sent == Texts{"latest", "once"}, "the schedules have sent" + joined(sent));
    const size_t late = payloads(server, "S", "S.late").size();
    expect(late <= (is_cancelled_ ? 0U : 1U), "a cancelled schedule has run");
    for (const char* const subject : {"S.once", "S.copy", "S.cancelled"})
      expect(payloads(server, "S", subject).empty(), std::string(subject) + " has stayed");
  }
  bool is_cancelled_ = false;
};

class Backups final : public Scene {
  struct Sink final : js::archive::ByteSink {
    Result<void> write(std::string_view more) override {
      bytes += more;
      return {};
    }
    std::string bytes;
  };
  void prepare(SimJetStream& server) override {
    create(server, "S");
    fill(server, "S.a", numbered("m", 5));
  }
  void act(SimJetStream& server) override { taken_ = back_up(server); }
  void finish(SimJetStream& server) override {
    const std::string whole = back_up(server);
    expect(!whole.empty() && (taken_.empty() || taken_ == whole),
           "a backup has succeeded, and is not whole");
  }
  // Empty: it has failed.
  static std::string back_up(SimJetStream& server) {
    const js::store::StreamId id = server.stream("S")->id;
    js::Backup backup;
    backup.messages = server.files().snapshot(id).value();
    const auto now = server.files().state(id);
    const auto state = now ? js::state_of_snapshot(*backup.messages, now.value()) : now.error();
    if (!state) return {};
    backup.state = state.value();
    Sink sink;
    return js::write_backup(backup, 1, sink) ? sink.bytes : std::string();
  }
  std::string taken_;
};

// Segments with two streams, of which most is deleted, are written again, searched for damage, and lose an erased message.
class Compaction final : public Scene {
  void prepare(SimJetStream& server) override {
    for (const char* const stream : {"A", "B"}) create(server, stream);
    for (const std::string& each : kept_) {
      must(server.request("A.a", each, "Nats-Msg-Id: " + each + "\r\n"));
      must(server.request("B.b", std::string(3000, 'x')));
    }
  }
  void act(SimJetStream& server) override {
    is_purged_ = is_success(server.api("STREAM.PURGE.B", R"({"filter":"B.b","keep":1})"));
    server.pass(3);
    is_erased_ = is_success(server.api("STREAM.MSG.DELETE.A", R"({"seq":1})"));
    for (int step = 0; step < 4 && server.files().scrub();) ++step;
  }
  void finish(SimJetStream& server) override {
    expect(has(server.request("A.a", "again", "Nats-Msg-Id: m5\r\n"), "duplicate"),
           "an id is forgotten");
    Texts found = payloads(server, "A");
    expect(!is_erased_ || !has(found, "m1"), "an erased message is back");
    if (!has(found, "m1")) found.insert(found.begin(), "m1");
    expect(found == kept_, "A has" + joined(found));
    const size_t left = payloads(server, "B").size();
    expect(left == 1 || (!is_purged_ && left == kept_.size()), "B has " + std::to_string(left));
  }
  const Texts kept_ = numbered("m", 8);
  bool is_purged_ = false, is_erased_ = false;
};

// What has refused to be deleted is there as it was, and what has refused to be created can be.
class Deletions final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "Q", R"("retention":"workqueue")");
    create(server, "S");
    must(add_consumer(server, "Q", "w"));
    must(add_consumer(server, "S", "c"));
    fill(server, "Q.a", jobs_);
  }
  void act(SimJetStream& server) override {
    worker_.work(server, 1, "");
    is_deleted_ = is_success(server.api("STREAM.DELETE.Q"));
    expect(is_deleted_ == (server.stream("Q") == nullptr),
           "a deletion has failed, and the stream is gone");
    server.pass(1);
    has_consumer_ = !is_success(server.api("CONSUMER.DELETE.S.c"));
    expect(has_consumer_ == has(server.api("CONSUMER.NAMES.S"), "\"c\""),
           "a deletion has failed, and the consumer is gone");
    (void)server.api("STREAM.CREATE.N", definition("N", R"("allow_msg_schedules":true)"));
  }
  void finish(SimJetStream& server) override {
    create(server, "N", R"("allow_msg_schedules":true)");
    expect(has_consumer_ || !has(server.api("CONSUMER.NAMES.S"), "\"c\""),
           "a deleted consumer is back");
    expect(!is_deleted_ || server.stream("Q") == nullptr, "a deleted stream is back");
    // After a crash, a change may have taken effect although its client got an error.
    if (server.stream("Q") == nullptr) return;
    must(server.request("Q.a", "later", "Nats-Msg-Id: later\r\n"));
    worker_.drain(server);
    worker_.expect_seen(jobs_);
    worker_.expect_seen({"later"});
  }
  const Texts jobs_ = numbered("job", 3);
  Worker worker_{"Q", "w"};
  bool is_deleted_ = false, has_consumer_ = true;
};

// A mirror and a source that republishes repeat the rollup of their origin.
class CopiedRollups final : public Scene {
  void prepare(SimJetStream& server) override {
    const std::string allows = R"("allow_rollup_hdrs":true)";
    create(server, "O", allows);
    create(server, "M", allows + R"(,"mirror":{"name":"O"})");
    create(
        server, "C",
        allows +
            R"(,"sources":[{"name":"O"}],"max_msgs":9,"republish":{"src":">","dest":"again.>"})");
    fill(server, "O.a", {"m1", "m2"});
  }
  void act(SimJetStream& server) override { (void)roll_up(server); }
  void finish(SimJetStream& server) override {
    must(roll_up(server));
    server.pass(2);
    for (const char* const stream : {"O", "M", "C"}) expect_payloads(server, stream, {"sum"});
  }
  static std::string roll_up(SimJetStream& server) {
    return server.request("O.a", "sum", "Nats-Rollup: all\r\nNats-Msg-Id: sum\r\n");
  }
};

// The start finds the note of a rollup, and must not delete the later value. Then an atomic batch has to read what it replaces.
class Notes final : public Scene {
  bool includes_start() const override { return true; }
  void prepare(SimJetStream& server) override {
    create(server, "K", R"("max_msgs_per_subject":2,"allow_rollup_hdrs":true,"allow_atomic":true)");
    fill(server, "K.a", {"old"});
    must(server.request("K.a", "sum", "Nats-Rollup: sub\r\n"));
    fill(server, "K.a", {"later"});
  }
  void act(SimJetStream& server) override {
    const std::string batch = "Nats-Batch-Id: b\r\nNats-Batch-Sequence: ";
    (void)server.request("K.b", "b1", batch + "1\r\n");
    is_stored_ = is_success(server.request("K.a", "b2", batch + "2\r\nNats-Batch-Commit: 1\r\n"));
  }
  void finish(SimJetStream& server) override {
    const bool has_batch = is_stored_ || has(payloads(server, "K"), "b1");
    expect_payloads(server, "K", has_batch ? Texts{"later", "b1", "b2"} : Texts{"sum", "later"});
  }
  bool is_stored_ = false;
};

// The acknowledgement of a batch counts only stored messages, or follows an error for each gap. The refusal of an unknown batch
// waits for the same commit as the first messages.
class FastBatches final : public Scene {
  void prepare(SimJetStream& server) override {
    for (const char* const gaps : {"fail", "ok"}) create(server, gaps, R"("allow_batched":true)");
  }
  void act(SimJetStream& server) override {
    for (const char* const gaps : {"fail", "ok"}) send_batch(server, gaps);
  }
  void finish(SimJetStream& server) override {
    for (const auto& [stream, payload] : confirmed_)
      expect(has(payloads(server, stream), payload), payload + " is acknowledged, and missing");
    const Texts found = payloads(server, "fail");
    expect(found == numbered("m", static_cast<int>(found.size())),
           "a batch has a gap:" + joined(found));
  }
  // The stream is named after the batch's policy for gaps.
  void send_batch(SimJetStream& server, const std::string& gaps) {
    const auto send = [&](const std::string& batch, const std::string& seq, const char* operation) {
      return server.send(gaps + ".a", 'm' + seq, {},
                         '.' + batch + ".10." + gaps + '.' + seq + '.' + operation + ".$FI");
    };
    Texts inboxes{send("b", "1", "0"), send("b", "2", "1")};
    const std::string unknown = send("unknown", "9", "1");
    server.settle();
    expect(server.take(unknown).size() == 1, "an unknown batch has no answer");
    inboxes.push_back(send("b", "3", "2"));
    server.settle();
    Texts answers;
    for (const std::string& inbox : inboxes) {
      answers.emplace_back();
      for (const Received& each : server.take(inbox)) answers.back() += each.payload;
    }
    expect(!answers.back().empty(), "the end of a batch has no answer");
    for (size_t count = 1; count <= answers.size(); ++count) {
      if (!has(answers.back(), "\"count\":" + std::to_string(count))) continue;
      for (size_t i = 0; i < count; ++i)
        if (!has(answers[i], "\"error\"")) confirmed_.emplace(gaps, 'm' + std::to_string(i + 1));
    }
  }
  std::multimap<std::string, std::string> confirmed_;
};

// While the disk fails, a consumer reads blocks, a message in one is erased, and another segment is compressed.
class Blocks final : public Scene {
  void prepare(SimJetStream& server) override {
    create(server, "Z", R"("compression":"s2")");
    fill(server, "Z.a", Texts(all_.begin(), all_.begin() + 12));
    must(server.api("STREAM.MSG.DELETE.Z", R"({"seq":1,"no_erase":true})"));
    expect(server.files().compact().ok(), "no compaction");
    expect_payloads(server, "Z", Texts(all_.begin() + 1, all_.begin() + 12));
    const auto read =
        server.files().read_ahead(server.stream("Z")->id, 2, 1, js::store::Patience::wait);
    expect(read && read->memory_bytes >= js::store::kBlockBytes, "the message is in no block");
    fill(server, "Z.a", Texts(all_.begin() + 12, all_.end()));
    must(add_consumer(server, "Z", "w"));
  }
  void act(SimJetStream& server) override {
    is_erased_ = is_success(server.api("STREAM.MSG.DELETE.Z", R"({"seq":2})"));
    worker_.work(server, 3);
    (void)server.api("STREAM.MSG.DELETE.Z", R"({"seq":13,"no_erase":true})");
    (void)server.files().compact().ok();
  }
  void finish(SimJetStream& server) override {
    expect(!is_erased_ || !has(payloads(server, "Z"), all_[1]), "an erased message is back");
    for (const char* const request : {R"({"seq":2})", R"({"seq":13})"})
      (void)server.api("STREAM.MSG.DELETE.Z", request);
    Texts wanted(all_.begin() + 2, all_.end());
    std::erase(wanted, all_[12]);
    expect_payloads(server, "Z", wanted);
    worker_.drain(server);
    worker_.expect_seen(wanted);
  }
  // It does not compress alone.
  static std::string stem() {
    std::string text;
    for (uint32_t state = 1; text.size() < 700;) {
      state = state * 1664525 + 1013904223;
      text += static_cast<char>('a' + (state >> 16) % 26);
    }
    return text;
  }
  const Texts all_ = numbered(stem(), 18);
  Worker worker_{"Z", "w"};
  bool is_erased_ = false;
};

template <class T>
NamedScene uncached(const char* name) {
  return {std::string("uncached_") + name, named<T>(name).make, SimJetStream::Cache::none};
}

}  // namespace

std::vector<NamedScene> failure_scenes() {
  return {named<Jobs>("jobs"),
          named<DeadLetters>("letters"),
          named<Start>("start"),
          named<Conditions>("conditions"),
          named<Duplicates>("duplicates"),
          named<Counters>("counters"),
          named<Watches>("watches"),
          named<Rollups>("rollups"),
          named<Limits>("limits"),
          named<Expiry>("expiry"),
          named<Sources>("sources"),
          named<Schedules>("schedules"),
          named<Backups>("backups"),
          named<Compaction>("compaction"),
          named<Blocks>("blocks"),
          named<Deletions>("deletions"),
          named<FastBatches>("batches"),
          uncached<CopiedRollups>("copies"),
          uncached<Conditions>("conditions"),
          uncached<Duplicates>("duplicates"),
          uncached<Counters>("counters"),
          uncached<Rollups>("rollups"),
          uncached<Limits>("limits"),
          uncached<Expiry>("expiry"),
          uncached<Schedules>("schedules"),
          uncached<Backups>("backups"),
          uncached<Jobs>("jobs"),
          uncached<DeadLetters>("letters"),
          uncached<Watches>("watches"),
          uncached<Sources>("sources"),
          uncached<Start>("start"),
          uncached<Notes>("notes"),
          uncached<Compaction>("compaction")};
}

}  // namespace pipit::sim
