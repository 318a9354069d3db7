// SubjectSearch: decides which messages of one subject a lookup reads from the hub, and collects what they show.
//
// 1. It reads the subject's newest message. That is enough if this outbox has sent it.
// 2. Otherwise other publishers share the subject, and it looks for the outbox's newest message in growing ranges from both ends.
//    After a short outage that message is near the end of the stream; after a long one, near the last confirmed sequence.
// 3. If that message's mark does not cover all earlier ones (outbox_marks.h), it reads the ids of those that it leaves out.
//
// No I/O. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "server/parts/outbox/hub_streams.h"
#include "server/parts/outbox/outbox_marks.h"

namespace pipit {

class SubjectSearch {
 public:
  // Asks for the subject's first message in [from, end); `from` 0: for its newest message. A search begins with that one.
  struct Query {
    uint64_t from = 0, end = 0;
  };

  // As `lowest`: the search ends after step 1, and only Findings::newest and related_seq are valid.
  static constexpr uint64_t kNewestOnly = UINT64_MAX;

  // `marks` outlives this. `lowest`: no message in doubt has a lower sequence at the hub; 0: unknown.
  // `max_message`: the bytes of headers and payload that the link carries.
  SubjectSearch(const OutboxMarks& marks, const HubStreams::Stream& stream, uint64_t lowest,
                size_t max_message);

  // Each query needs one of these two calls, which return further queries. `message` is null if the hub has none.
  std::vector<Query> on_answer(Query query, const StoredMessage* message);
  std::vector<Query> on_unanswered();

  // True while further queries would belong to step 2.
  bool is_scanning() const { return !reads_ids_; }
  bool is_done() const { return pending_ == 0; }
  OutboxMarks::Findings take_findings() { return std::move(findings_); }

 private:
  static constexpr size_t kMostIdQueries = 16'384;  // in step 3
  // The ranges stop growing when a round has so many answers, so that neither end uses up the lookup's limit alone.
  static constexpr size_t kLargeRound = 1024;

  void note(const StoredMessage& message);
  void add_range(uint64_t from, uint64_t end);
  void begin_round();
  std::vector<Query> finish_query();

  const OutboxMarks& marks_;
  const size_t max_per_subject_, max_message_;
  const uint64_t lowest_;
  OutboxMarks::Findings findings_;
  std::vector<Query> queries_;
  size_t pending_ = 1;
  size_t messages_ = 0, round_answers_ = 0;
  uint64_t low_, high_ = 0;  // step 2 has not asked for [low_, high_) yet
  uint64_t width_ = 16;
  uint64_t own_seq_ = 0;  // hub sequence of the outbox's newest message found
  uint64_t unmarked_seq_ =
      0;  // of the newest message that may be the outbox's, but had no room for a mark
  bool has_holes_ = false, reads_ids_ = false;
};

}  // namespace pipit
