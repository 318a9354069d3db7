#include "jetstream/follow/origin_check.h"

#include <utility>

#include "jetstream/follow/resumptions.h"
#include "jetstream/follow/source_notes.h"

namespace pipit::js {

Result<void> OriginCheck::load() {
  const auto found = SourceNotes(stream_).find(SourceNotes::key_of_check(source_));
  if (!found) return found.error();
  const SourceNotes::Note note = found.value().value_or(SourceNotes::Note());
  recreated_ns_ = note.origin_ns;
  skipped_seq_ = note.copied;
  set_behind(false);
  return {};
}

void OriginCheck::begin(uint64_t seq, int64_t message_ns) {
  // A configured start may lie beyond the origin's end. A front-end server replaces its copies itself.
  const bool is_exempt =
      seq < source_.opt_start_seq || stream_.config.metadata.contains(kOriginCreatedKey);
  seq_ = is_exempt ? 0 : seq;
  message_ns_ = message_ns;
}

void OriginCheck::compare(int64_t created_ns, const store::StreamState& origin) {
  if (!is_due()) return;
  // The creation time alone proves nothing: a recreated mirror has its old messages, and older servers change the time.
  const bool skips = message_ns_ > 0 && created_ns > message_ns_ && origin.messages > 0 &&
                     origin.first_seq <= seq_ && origin.first_ts_ns > message_ns_;
  if (created_ns != recreated_ns_ && (skips || recreated_ns_ != 0)) {
    recreated_ns_ = skips ? created_ns : 0;
    skipped_seq_ = seq_;
    SourceNotes(stream_).write(SourceNotes::key_of_check(source_),
                               {.copied = seq_, .origin_ns = recreated_ns_});
  }
  set_behind(origin.last_seq < seq_);
  if (origin.last_seq >= seq_) seq_ = 0;
}

void OriginCheck::set_behind(bool is_behind) {
  if (recreated_ns_ == 0 && !(is_behind && is_due())) return error_.reset();
  const uint64_t seq = recreated_ns_ != 0 ? skipped_seq_ : seq_;
  ApiError error = api_error(
      stream_.config.mirror ? JsErr::mirror_consumer_setup_failed
                            : JsErr::source_consumer_setup_failed,
      "the origin was recreated or restored, and this stream skips its new messages up to "
      "sequence " +
          std::to_string(seq) + ": recreate the origin with first_seq " + std::to_string(seq + 1) +
          ", or back this stream up, delete it and create it again");
  if (error_ != error)
    settings_.log(Settings::Say::warning, "JetStream stream '" + stream_.name() +
                                              "' cannot copy '" + source_.name +
                                              "': " + error.description);
  error_ = std::move(error);
}

}  // namespace pipit::js
