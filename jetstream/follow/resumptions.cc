#include "jetstream/follow/resumptions.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

namespace pipit::js {
namespace {

// Each note has one writer, so neither needs a lock. The key of a source has blanks.
constexpr std::string_view kResumedNote = "resumed", kCheckedNote = "checked";

}  // namespace

void Resumptions::add(uint64_t last_seq, int64_t id) const {
  const std::optional<Unchecked> earlier = unchecked();
  const uint64_t first = earlier ? std::min(earlier->seqs.first, last_seq) : last_seq;
  notes_.write(kResumedNote, {.stream_seq = first, .next = last_seq + 1, .origin_ns = id});
}

std::optional<Resumptions::Unchecked> Resumptions::unchecked() const {
  const auto resumed = notes_.find(kResumedNote), checked = notes_.find(kCheckedNote);
  if (!resumed || (checked && checked->origin_ns == resumed->origin_ns)) return std::nullopt;
  return Unchecked{{resumed->stream_seq, resumed->next - 1}, resumed->origin_ns};
}

void Resumptions::mark_checked(int64_t id) const { notes_.write(kCheckedNote, {.origin_ns = id}); }

}  // namespace pipit::js
