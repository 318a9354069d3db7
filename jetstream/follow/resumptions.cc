#include "jetstream/follow/resumptions.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

namespace pipit::js {
namespace {

// Each record has one writer, so neither needs a lock. Source keys contain spaces, so these cannot collide.
constexpr std::string_view kResumedNote = "resumed", kCheckedNote = "checked";

}  // namespace

void Resumptions::add(uint64_t last_seq, int64_t id) const {
  const auto earlier = unchecked();
  // If the earlier note cannot be read, all sequences count as unchecked.
  uint64_t first = earlier ? last_seq : 1;
  if (earlier && earlier.value()) first = std::min(earlier.value()->seqs.first, last_seq);
  notes_.write(kResumedNote, {.stream_seq = first, .next = last_seq + 1, .origin_ns = id});
}

Result<std::optional<Resumptions::Unchecked>> Resumptions::unchecked() const {
  const auto first = notes_.find(kResumedNote), second = notes_.find(kCheckedNote);
  if (!first || !second) return first ? second.error() : first.error();
  const std::optional<SourceNotes::Note>&resumed = first.value(), &checked = second.value();
  if (!resumed || (checked && checked->origin_ns == resumed->origin_ns))
    return std::optional<Unchecked>();
  return std::optional(Unchecked{{resumed->stream_seq, resumed->next - 1}, resumed->origin_ns});
}

void Resumptions::mark_checked(int64_t id) const { notes_.write(kCheckedNote, {.origin_ns = id}); }

}  // namespace pipit::js
