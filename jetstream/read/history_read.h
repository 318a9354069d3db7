// Reads one batch of the history of a subject: its messages after a sequence, or its last ones up to a sequence. It may wait
// for the disk, so it is for the thread of the DirectReader.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/read/range_search.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/store/store.h"
#include "pipit/result.h"

namespace pipit::js {

struct HistoryQuery {
  std::string subject;  // may have wildcards
  // Hides the messages for whose subject it returns false. If it is null, all are visible.
  std::function<bool(std::string_view subject)> is_visible = nullptr;
  uint64_t position = 0;
  // The batch has the last `count` messages up to `position`, and then the messages after it.
  size_t count = 0;
  // If set, the batch ends at `position`, and keeps the newest messages if not all fit.
  bool backwards = false;
  bool wants_previous = true;
  size_t max_bytes = 0;  // the message that reaches this size is the last one
  // Not 0: in place of `position`, the batch starts with the first message from this Unix time on.
  int64_t since_ns = 0;
};

struct HistoryBatch {
  std::vector<store::StoredMessage> messages;  // oldest first
  uint64_t previous = 0;   // the matching message before them; 0: none, or not wanted
  uint64_t through = 0;    // no other matching message follows them up to this sequence
  bool is_at_end = false;  // `through` was the end of the stream
  // The stream has removed messages that may have come before the first one. It does not remember their subjects.
  bool has_gap = false;
  // Where the last such gap after the first message ends; 0: there is none. A reader that skips the messages that it has
  // seen still learns of it.
  uint64_t last_gap = 0;
  uint64_t position = 0;  // that of the query, or the one that was found for its `since_ns`
};

// One query, answered from one snapshot of the stream. One thread at a time.
class HistoryRead {
 public:
  // Does not touch the store.
  HistoryRead(SetupRef stream, HistoryQuery query);
  ~HistoryRead();
  HistoryRead(const HistoryRead&) = delete;

  // Works for a few milliseconds. Nothing: the search is long, so call it again. Errc::invalid_argument: the stream was
  // deleted.
  std::optional<Result<HistoryBatch>> step(RangeSearch::Now now);

 private:
  class Work;

  const SetupRef stream_;
  HistoryQuery query_;
  std::unique_ptr<Work> work_;  // exists from the first step to the last
};

}  // namespace pipit::js
