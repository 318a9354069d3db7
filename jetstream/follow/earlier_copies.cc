#include "jetstream/follow/earlier_copies.h"

#include <utility>

#include "jetstream/follow/origin.h"
#include "jetstream/store/refusals.h"

namespace pipit::js {

store::Lookup<store::StoredMessage> message_before(const StreamSetup& stream, uint64_t seq) {
  constexpr int kShortGap = 16;
  store::Store& store = *stream.store;
  while (seq > 1) {
    for (int tried = 0; tried < kShortGap && seq > 1; ++tried)
      if (auto message = store.read(stream.id, --seq); !message.is_gone()) return message;
    // The store searches forwards only, so the beginning of a long gap is found by bisection.
    uint64_t low = 1;
    while (low < seq) {
      const uint64_t middle = low + (seq - low) / 2;
      const auto next = store.list(stream.id, {}, middle, 1);
      if (!next) return next.error();
      if (!next.value().empty() && next.value().front() < seq)
        low = next.value().front() + 1;
      else
        seq = middle;
    }
  }
  return store::no_such_message();
}

std::optional<SourceNotes::Note> position_of(const store::StoredMessage& message,
                                             std::string_view key) {
  const std::string_view header = source_header_of(message);
  const uint64_t copied = source_seq(header, key).value_or(0);
  if (copied == 0) return std::nullopt;
  return SourceNotes::Note{.stream_seq = message.seq,
                           .next = copied + 1,
                           .copied = copied,
                           .identity = std::string(source_identity(header)),
                           .origin_ns = message.ts_ns,
                           .start = {}};
}

void EarlierCopies::add_source(const std::string& key) { newest_.try_emplace(key); }

Result<std::optional<SourceNotes::Note>> EarlierCopies::find(const StreamSetup& stream,
                                                             std::string_view key, uint64_t after) {
  const auto source = newest_.find(key);
  const auto state = stream.store->state(stream.id);
  if (!state) return state.error();
  if (source == newest_.end()) return std::optional<SourceNotes::Note>();
  if (!searched_from_) searched_from_ = state.value().last_seq + 1;
  const std::optional<SourceNotes::Note>& newest = source->second;
  while (!newest && *searched_from_ > after + 1) {
    const auto message = message_before(stream, *searched_from_);
    if (message.has_failed()) return message.error();
    searched_from_ = message.is_found() ? message.value().seq : 0;
    if (message.is_found()) examine(message.value());
  }
  return newest && newest->stream_seq > after ? newest : std::nullopt;
}

void EarlierCopies::examine(const store::StoredMessage& message) {
  visit_sources_of(message, newest_, [&message](const std::string& key, auto& newest) {
    if (!newest) newest = position_of(message, key);
  });
}

}  // namespace pipit::js
