#include "server/parts/jetstream/import/source_positions.h"

#include <string_view>
#include <utility>

#include "jetstream/archive/stream_index.h"
#include "jetstream/follow/earlier_copies.h"
#include "jetstream/follow/inherited_consumer.h"
#include "jetstream/follow/origin.h"

namespace pipit {

SourcePositions::SourcePositions(const js::StreamConfig& config) {
  for (const js::StreamSource& source : config.sources)
    positions_.try_emplace(js::source_key(source));
}

void SourcePositions::take(const js::ArchivedMessage& message) {
  if (positions_.empty()) return;
  if (message.seq != run_last_ + 1) run_first_ = message.seq;
  run_last_ = message.seq;
  const js::store::StoredMessage copy{
      message.seq, message.ts_ns, {}, std::string(message.headers), {}};
  js::visit_sources_of(copy, positions_, [&](const std::string& key, Position& position) {
    if (auto note = js::position_of(copy, key)) position = {std::move(note), message.seq};
  });
}

// After a kill the index is older than the last blocks.
void SourcePositions::take_index(js::FileFolder& folder, const js::FilesSurvey& files) {
  const auto bytes = folder.read("sources.db");
  if (!bytes) return;
  const auto index = js::archive::read_sources_index(bytes.value());
  if (!index || index.value().next_seq - 1 > files.last_seq) return;
  for (const auto& [key, identity, seq] : index.value().sources) {
    const auto found = positions_.find(key);
    if (found == positions_.end()) continue;
    Position& position = found->second;
    position.is_indexed = seq > 0;
    if (position.known_seq >= index.value().next_seq) continue;
    position.known_seq = index.value().next_seq - 1;
    position.note.reset();
    if (seq > 0)
      position.note = {.next = seq + 1,
                       .copied = seq,
                       .identity = std::string(identity),
                       .origin_ns = files.last_ts_ns};
  }
}

std::vector<std::string> SourcePositions::write(js::FileFolder& folder,
                                                const js::FilesSurvey& files,
                                                const js::Settings& settings,
                                                const js::StreamSetup& stream) {
  if (stream.config.mirror) js::InheritedConsumer(settings, stream, *stream.config.mirror).mark();
  if (!positions_.empty()) take_index(folder, files);
  if (run_last_ != files.last_seq) run_first_ = files.last_seq + 1;
  std::vector<std::string> uncertain;
  for (const js::StreamSource& source : stream.config.sources) {
    js::InheritedConsumer(settings, stream, source).mark();
    const std::string key = js::source_key(source);
    auto& [note, known_seq, is_indexed] = positions_[key];
    // A later copy may have been in a gap.
    const bool is_certain = known_seq + 1 >= run_first_;
    if (!is_certain) uncertain.push_back(source.name);
    if (!note || !(is_certain || is_indexed)) continue;
    note->stream_seq = files.last_seq;
    // Where no identity proves that a redelivered message was copied, its time does.
    if (note->identity.empty() || source.consumer) note->last_read.message_ns = note->origin_ns;
    js::SourceNotes(stream).write(key, *note);
  }
  return uncertain;
}

}  // namespace pipit
