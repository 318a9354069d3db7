// The order of an outbox, against a hub that loses messages, has other publishers, and does not always answer; and what
// the newest message of a subject tells.
#include "server/parts/outbox/outbox_window.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/header_edit.h"
#include "server/parts/outbox/outbox_marks.h"
#include "server/parts/outbox/subject_search.h"

namespace pipit {
namespace {

constexpr int64_t kSecond = 1'000'000'000;

// A stream as nats-server has it: it checks the id of the last message, and knows the ids that it has.
struct StreamModel {
  struct Stored {
    std::string id, subject;
  };
  std::vector<Stored> stored;
  std::set<std::string> ids;

  std::string last_id() const { return stored.empty() ? "" : stored.back().id; }
};

HubStreams::Stream standalone(std::string name, std::vector<std::string> subjects) {
  return {.name = std::move(name), .subjects = std::move(subjects), .is_standalone = true};
}

struct OutboxRun {
  struct Sent {
    uint64_t seq;
    uint32_t attempt;
    std::string id, subject, behind;
    bool is_silent = false;
  };
  std::mt19937_64 random;
  HubStreams streams;
  OutboxWindow window{streams};
  std::deque<Sent> on_way;
  std::map<std::string, StreamModel> hub;
  uint64_t next = 1, total, sends = 0, conditions = 0;
  size_t subjects;
  bool loses = false, answers = true, has_others = false, has_two_streams = false;
  int64_t now = kSecond;

  OutboxRun(uint64_t seed, uint64_t count, size_t many)
      : random(seed), total(count), subjects(many) {
    streams.set({standalone("first", {"s.*"})});
  }
  bool chance(int percent) { return static_cast<int>(random() % 100) < percent; }
  std::string stream_of(const std::string& subject) const {
    return has_two_streams && subject == "s.1" ? "second" : "first";
  }

  void fill() {
    for (; next <= total && window.count() < 40; ++next)
      window.add({.seq = next,
                  .subject = "s." + std::to_string(random() % subjects),
                  .id = "edge-" + std::to_string(next)},
                 false, now);
  }
  void send() {
    std::string behind;
    while (window.on_way() < 20) {
      OutboxWindow::Entry* const entry = window.next(behind, now);
      if (entry == nullptr) return;
      const bool is_silent = window.on_way() < 19 && window.follower() != nullptr;
      on_way.push_back({entry->message.seq, entry->attempt + 1, entry->message.id,
                        entry->message.subject, behind, is_silent});
      window.sent(*entry, now, is_silent);
      ++sends;
      if (!behind.empty()) ++conditions;
    }
  }
  void hub_takes() {
    if (has_others && chance(10))
      hub["first"].stored.push_back({"other-" + std::to_string(now), "s.0"});
    if (on_way.empty()) return;
    const Sent sent = on_way.front();
    on_way.pop_front();
    if (loses && chance(10)) return;
    StreamModel& stream = hub[stream_of(sent.subject)];
    OutboxWindow::Answer answer{sent.seq, sent.attempt,
                                streams.number_by_name(stream_of(sent.subject))};
    const bool is_answered = !sent.is_silent && (answers || chance(95));
    if (!sent.behind.empty() && sent.behind != stream.last_id()) {
      if (is_answered)
        window.refused_behind(answer, stream.last_id(), stream.last_id().starts_with("edge-"), now);
      return;
    }
    // Its window for duplicates is over at once, so a message that is sent again without a lookup is doubled.
    stream.ids.insert(sent.id);
    stream.stored.push_back({sent.id, sent.subject});
    answer.hub_seq = stream.stored.size();
    std::vector<OutboxMessage> taken;
    if (is_answered) window.stored(answer, now, taken);
  }
  // As a connection that comes back.
  void look_up() {
    on_way.clear();
    window.doubt();
    std::vector<uint64_t> doubtful;
    for (const OutboxWindow::Entry* const entry : window.all())
      if (entry->state == OutboxWindow::Entry::State::doubtful)
        doubtful.push_back(entry->message.seq);
    for (const uint64_t seq : doubtful) {
      OutboxWindow::Entry& entry = *window.find(seq);
      OutboxMessage taken;
      if (hub[stream_of(entry.message.subject)].ids.contains(entry.message.id))
        window.take(seq, true, taken);
      else
        window.send_again(entry);
    }
  }
  void finish(int64_t step_ns = kSecond) {
    for (int step = 0; step < 200'000 && (next <= total || window.count() > 0); ++step) {
      fill();
      now += step_ns;
      send();
      for (int i = 0; i < 5; ++i) hub_takes();
      if (on_way.empty() && (window.on_way() > 0 || window.has_doubts())) look_up();
      if (loses && chance(1)) look_up();
    }
    REQUIRE(window.count() == 0);
    REQUIRE(window.bytes() == 0);
  }
  std::vector<uint64_t> own(const std::string& stream, const std::string& subject = {}) {
    std::vector<uint64_t> all;
    for (const StreamModel::Stored& stored : hub[stream].stored)
      if (stored.id.starts_with("edge-") && (subject.empty() || stored.subject == subject))
        all.push_back(std::stoull(stored.id.substr(5)));
    return all;
  }
};

OutboxMessage marked(const OutboxMarks& marks, uint64_t seq, uint64_t time_ms = 1000) {
  OutboxMessage message{.seq = seq, .time_ms = time_ms, .subject = "a"};
  message.id = marks.id_of(message);
  return message;
}

// The marks of another process, which has asked a hub whose newest message is this one.
// `before`: the sequences of earlier messages that it has found.
OutboxMarks after_lookup(const OutboxMarks& marks, const OutboxMessage& newest,
                         const std::vector<uint64_t>& before = {}) {
  std::string headers;
  proto::append_header(headers, "Nats-Msg-Id", newest.id);
  if (const std::string mark = marks.header_of(newest); !mark.empty())
    proto::append_header(headers, OutboxMarks::kHeader, mark);
  OutboxMarks next(OutboxNames("edge"));
  OutboxMarks::Findings findings{headers, true, {newest.id}, true};
  for (const uint64_t seq : before) findings.ids.insert(marked(marks, seq).id);
  next.learn("a", std::move(findings));
  return next;
}

using Verdict = OutboxMarks::Verdict;

}  // namespace

TEST_CASE("a hub that loses some of several messages gets all once and in order") {
  for (uint64_t seed = 0; seed < 50; ++seed) {
    OutboxRun run(seed, 500, 3);
    run.loses = seed % 2 == 1;
    run.answers = seed % 3 == 0;
    run.finish();
    REQUIRE(run.own("first").size() == 500);
    REQUIRE(std::ranges::is_sorted(run.own("first")));
  }
}

TEST_CASE("beside other publishers each subject keeps its order") {
  for (uint64_t seed = 0; seed < 50; ++seed) {
    OutboxRun run(seed, 500, 4);
    run.loses = seed % 2 == 1;
    run.answers = seed % 3 == 0;
    run.has_others = true;
    run.finish();
    REQUIRE(run.own("first").size() == 500);
    for (size_t subject = 0; subject < 4; ++subject)
      REQUIRE(std::ranges::is_sorted(run.own("first", "s." + std::to_string(subject))));
  }
}

TEST_CASE("beside other publishers nothing is sent twice as long as the outbox keeps up") {
  OutboxRun run(1, 500, 4);
  run.has_others = true;
  run.finish(kSecond / 1000);
  CHECK(run.sends == 500);
}

TEST_CASE("two streams of the hub take turns") {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    OutboxRun run(seed, 500, 3);
    run.has_two_streams = true;
    run.loses = seed % 2 == 1;
    for (const char* const name : {"first", "second"}) run.hub[name].stored = {{"edge-0", "s.0"}};
    run.streams.set({standalone("first", {"s.0", "s.2"}), standalone("second", {"s.1"})});
    run.finish();
    REQUIRE(run.own("first").size() + run.own("second").size() == 502);
    REQUIRE(std::ranges::is_sorted(run.own("first")));
    REQUIRE(std::ranges::is_sorted(run.own("second")));
    if (!run.loses) CHECK(run.sends <= 560);
  }
}

TEST_CASE("a stream that may be in a cluster gets no condition, and each subject keeps its order") {
  for (uint64_t seed = 0; seed < 12; ++seed) {
    OutboxRun run(seed, 300, 3);
    run.loses = true;
    run.has_two_streams = seed >= 8;
    if (seed % 4 == 0) run.streams.set({{"first", {"s.*"}}});
    if (seed % 4 == 1) run.streams.set({});
    if (seed % 4 == 2) run.streams.set({standalone("first", {"other"})});
    if (seed % 4 == 3) run.streams.begin_link();
    run.finish();
    CHECK(run.conditions == 0);
    REQUIRE(run.own("first").size() + run.own("second").size() == 300);
    for (const char* const subject : {"s.0", "s.1", "s.2"})
      REQUIRE(std::ranges::is_sorted(run.own(run.stream_of(subject), subject)));
  }
}

TEST_CASE("many are on their way at a time once they have waited") {
  OutboxRun run(1, 100, 1);
  run.fill();
  run.send();
  CHECK(run.window.on_way() == 1);
  run.now += kSecond;
  run.send();
  CHECK(run.window.on_way() == 20);
  CHECK(run.on_way[0].behind.empty());
  CHECK(run.on_way[1].behind == "edge-1");
}

TEST_CASE("a message that comes again takes its old place") {
  HubStreams streams;
  streams.set({standalone("first", {"s"})});
  OutboxWindow window(streams);
  for (const uint64_t seq : {2U, 3U, 1U, 3U})
    window.add({.seq = seq, .subject = "s", .id = std::to_string(seq)}, false, 0);
  std::string behind;
  for (const uint64_t seq : {1U, 2U, 3U}) {
    OutboxWindow::Entry* const entry = window.next(behind, kSecond);
    REQUIRE(entry != nullptr);
    CHECK(entry->message.seq == seq);
    window.sent(*entry, kSecond);
  }
  CHECK(window.next(behind, kSecond) == nullptr);
}

TEST_CASE("the newest message of a subject settles all others") {
  const OutboxMarks marks(OutboxNames("edge"));
  const OutboxMarks next = after_lookup(marks, marked(marks, 20'000));
  CHECK(marks.judge(marked(marks, 1)) == Verdict::unasked);
  CHECK(next.judge(marked(marks, 1)) == Verdict::stored);
  CHECK(next.judge(marked(marks, 20'000)) == Verdict::stored);
  CHECK(next.judge(marked(marks, 20'001)) == Verdict::missing);
  // Its sequence was given a second time.
  CHECK(next.judge(marked(marks, 5, 2000)) == Verdict::unknown);
  const OutboxMarks other(OutboxNames("other"));
  CHECK(after_lookup(other, marked(other, 9)).judge(marked(marks, 1)) == Verdict::unknown);
}

TEST_CASE("a refused message is not taken for stored, and hides nothing when it is stored later") {
  OutboxMarks marks(OutboxNames("edge"));
  marks.refused(marked(marks, 3));
  const OutboxMarks next = after_lookup(marks, marked(marks, 9));
  CHECK(next.judge(marked(marks, 3)) == Verdict::unknown);
  CHECK(next.judge(marked(marks, 4)) == Verdict::stored);
  REQUIRE(next.is_overtaken(marked(marks, 3)));
  const OutboxMarks third = after_lookup(next, marked(marks, 3));
  CHECK(third.judge(marked(marks, 3)) == Verdict::stored);
  CHECK(third.judge(marked(marks, 9)) == Verdict::stored);
  marks.forget_before(4);
  CHECK(marks.header_of(marked(marks, 10)).empty());
}

TEST_CASE("the search of a shared subject is exact, or says that it is not") {
  std::mt19937_64 random(1);
  for (int round = 0; round < 60; ++round) {
    OutboxMarks marks(OutboxNames("edge"));
    // The hub has the outbox's first `stored` messages, between those of other publishers and subjects.
    std::map<uint64_t, StoredMessage> hub;
    uint64_t last_seq = 0;
    const auto add = [&](const std::string& id) {
      last_seq += 1 + random() % 9;
      hub[last_seq].seq = last_seq;
      proto::append_header(hub[last_seq].headers, "Nats-Msg-Id", id);
    };
    const uint64_t stored = random() % 4;
    for (int i = 0; i < 50; ++i) add("other");
    const uint64_t lowest = round % 2 == 0 ? 0 : last_seq + 1;
    for (uint64_t seq = 0; seq <= stored; ++seq) {
      if (seq > 0) add(marked(marks, seq).id);
      for (uint64_t others = random() % 200; others > 0; --others) add("other");
    }
    SubjectSearch search(marks, {.name = "S", .subjects = {"a"}, .last_seq = last_seq}, lowest,
                         SIZE_MAX);
    const size_t limit = round % 3 == 0 ? 60 : 3 * hub.size();
    std::vector<SubjectSearch::Query> queries(1);
    for (size_t i = 0; i < queries.size(); ++i) {
      const auto found = hub.lower_bound(i == 0 ? last_seq : queries[i].from);
      const auto more =
          i < limit ? search.on_answer(queries[i], &found->second) : search.on_unanswered();
      queries.insert(queries.end(), more.begin(), more.end());
    }
    REQUIRE(search.is_done());
    marks.learn("a", search.take_findings());
    for (uint64_t seq = 1; seq <= 4; ++seq)
      if (const Verdict verdict = marks.judge(marked(marks, seq));
          verdict != Verdict::unknown || round % 3 != 0)
        CHECK(verdict == (seq <= stored ? Verdict::stored : Verdict::missing));
  }
}

TEST_CASE("without a chain a mark covers acknowledged messages only") {
  OutboxMarks marks(OutboxNames("edge"));
  for (uint64_t seq = 1; seq <= 4; ++seq) marks.sent(marked(marks, seq), 100, false);
  marks.stored(marked(marks, 1));
  // The hub has dropped 2 and 4.
  OutboxMarks next = after_lookup(marks, marked(marks, 5), {3});
  for (const uint64_t seq : {1U, 3U, 5U}) CHECK(next.judge(marked(marks, seq)) == Verdict::stored);
  for (const uint64_t seq : {2U, 4U, 6U}) CHECK(next.judge(marked(marks, seq)) == Verdict::missing);
  // The next process sends 2, and ends before it has read 4.
  const OutboxMarks third = after_lookup(next, marked(marks, 2), {3, 5});
  CHECK(third.judge(marked(marks, 4)) == Verdict::missing);
  CHECK(third.judge(marked(marks, 5)) == Verdict::stored);
  for (const uint64_t seq : {2U, 4U, 6U}) {
    next.sent(marked(marks, seq), 200, false);
    next.stored(marked(marks, seq));
  }
  CHECK(next.header_of(marked(marks, 7)).empty());
}

}  // namespace pipit
