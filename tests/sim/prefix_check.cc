#include "tests/sim/prefix_check.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

namespace pipit::sim {
namespace {

constexpr Ticket kNever = std::numeric_limits<Ticket>::max();

Ticket or_never(Ticket ticket) { return ticket == 0 ? kNever : ticket; }

// The tickets with which the prefix may still end.
class PrefixEnds {
 public:
  explicit PrefixEnds(Ticket durable) : ranges_{{durable, kNever}} {}

  // Rules out [from, until).
  void exclude(Ticket from, Ticket until) {
    if (from >= until) return;
    std::vector<std::pair<Ticket, Ticket>> left;
    for (const auto& [begin, end] : ranges_) {
      if (begin < from) left.emplace_back(begin, std::min(end, from));
      if (until < end) left.emplace_back(std::max(begin, until), end);
    }
    ranges_ = std::move(left);
  }
  // Something exists from `added` until `removed`. It may be gone from `cause` on.
  void observe(bool exists, Ticket added, Ticket cause, Ticket removed) {
    if (!exists) return exclude(added, or_never(cause));
    exclude(0, added);
    exclude(or_never(removed), kNever);
  }
  // `before` has the value before each change, and `latest` the one after the last.
  template <class Value, class Fits>
  void observe(const std::vector<std::pair<Ticket, Value>>& before, const Value& latest,
               const Fits& fits) {
    Ticket from = 0;
    for (const auto& [until, value] : before) {
      if (!fits(value)) exclude(from, until);
      from = until;
    }
    if (!fits(latest)) exclude(from, kNever);
  }
  bool empty() const { return ranges_.empty(); }

 private:
  std::vector<std::pair<Ticket, Ticket>> ranges_;
};

bool exceeds_limits(const ModelStream& stream) {
  const StreamSettings& limits = stream.settings;
  return !limits.discard_new &&
         ((limits.max_msgs > 0 && std::cmp_greater(stream.live(), limits.max_msgs)) ||
          (limits.max_bytes > 0 && std::cmp_greater(stream.bytes(), limits.max_bytes)));
}

std::string observe_stream(PrefixEnds& ends, const ModelStream& known, const ModelStream& found,
                           bool sync_always) {
  if (exceeds_limits(found)) return "it exceeds its limits";
  ends.observe(known.settings_before, known.settings,
               [&](const StreamSettings& settings) { return settings == found.settings; });
  if (ends.empty()) return "its settings fit no prefix";
  for (const auto& [seq, message] : known.messages) {
    ends.observe(found.messages.contains(seq), message.added,
                 message.trimmed_for != 0 ? message.trimmed_for : message.removed, message.removed);
    if (ends.empty()) return "message " + std::to_string(seq) + " fits no prefix";
  }
  const bool may_skip = !sync_always || found.settings.async;
  ends.observe(known.last_seqs, known.last_seq, [&](uint64_t seq) {
    return may_skip ? seq <= found.last_seq : seq == found.last_seq;
  });
  if (ends.empty())
    return "its last sequence " + std::to_string(found.last_seq) + " fits no prefix";
  return {};
}

}  // namespace

std::string check_prefix(const StoreModel& known, const StoreModel& recovered, Ticket durable,
                         bool sync_always) {
  PrefixEnds ends(durable);
  for (const auto& [first, last] : known.groups) ends.exclude(first, last);
  for (const auto& [id, stream] : known.streams) {
    const auto found = recovered.streams.find(id);
    const bool exists = found != recovered.streams.end();
    ends.observe(exists, stream.created, stream.dropped, stream.dropped);
    std::string fault;
    if (ends.empty())
      fault = "its creation or deletion fits no prefix";
    else if (exists)
      fault = observe_stream(ends, stream, found->second, sync_always);
    if (!fault.empty()) return "after a power cut, stream " + std::to_string(id) + ": " + fault;
  }
  return {};
}

}  // namespace pipit::sim
