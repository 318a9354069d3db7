#include "server/parts/outbox/hub_streams.h"

#include <algorithm>

#include "protocol/jetstream/outbox_batch.h"
#include "protocol/subject.h"

namespace pipit {

void HubStreams::begin_link(bool accepts_marked) {
  accepts_marked_ = accepts_marked;
  is_list_current_ = false;
  std::ranges::fill(observed_, Observed());
}

HubStreams::Pipelining HubStreams::pipelining(const std::string& subject, int64_t now_ns) const {
  const uint32_t number = number_of(subject);
  if (number >= observed_.size()) return Pipelining::none;
  const Observed& observed = observed_[number];
  const Stream* const stream = is_list_current_ ? listed(subject) : nullptr;
  const bool batches =
      stream != nullptr ? takes_batches(*stream) : hears_batches_ && !observed.offered_mark.empty();
  if (batches && now_ns >= observed.suspended_until_ns) return Pipelining::batch;
  // Streams that get the messages by `republish` or an import would refuse a chain. A Pipit hub must store them there, too.
  const bool chains = stream != nullptr && stream->is_standalone && !observed.shares_subjects &&
                      (!batches || (!accepts_marked_ && stream->republished.empty()));
  return chains ? Pipelining::chain : Pipelining::none;
}

void HubStreams::note_batch_offer(uint32_t number, std::string_view ack) {
  std::string_view& mark = observed_[number].offered_mark;
  if (ack.find(js::kBatchOffer) != ack.npos)
    mark = js::kDirectOutboxBatch;
  else if (mark.empty() && ack.find(js::kImportedBatchOffer) != ack.npos)
    mark = js::kOutboxBatch;
}

std::string_view HubStreams::batch_mark(const std::string& subject) const {
  return listed(subject) != nullptr ? js::kListedOutboxBatch
                                    : observed_[number_of(subject)].offered_mark;
}

void HubStreams::set(std::vector<Stream> list) {
  was_set_ = is_list_current_ = true;
  list_.clear();
  for (Stream& stream : list) {
    const uint32_t number = number_by_name(stream.name);
    list_.emplace_back(std::move(stream), number);
  }
}

const HubStreams::Stream* HubStreams::listed(std::string_view subject) const {
  for (const auto& each : list_)
    for (const std::string& pattern : each.first.subjects)
      if (proto::matches(pattern, subject)) return &each.first;
  return nullptr;
}

bool HubStreams::lists_other_than(std::string_view name) const {
  return std::ranges::any_of(list_, [name](const auto& each) { return each.first.name != name; });
}

const HubStreams::Stream* HubStreams::republishing(const std::vector<std::string>& patterns) const {
  for (const auto& [stream, number] : list_)
    for (const std::string& pattern : patterns)
      if (!stream.republished.empty() && !takes_batches(stream) &&
          proto::collide(stream.republished, pattern))
        return &stream;
  return nullptr;
}

uint64_t HubStreams::last_seq(std::string_view subject) const {
  const Stream* const stream = listed(subject);
  return stream == nullptr ? 0 : stream->last_seq;
}

void HubStreams::set_last_seq(uint32_t number, uint64_t seq) {
  for (auto& [stream, own_number] : list_)
    if (own_number == number && seq != 0) stream.last_seq = seq;
}

uint32_t HubStreams::number_of(const std::string& subject) const {
  if (list_.empty() && names_.size() <= 1) return 0;
  if (const Stream* const stream = listed(subject))
    for (const auto& each : list_)
      if (&each.first == stream) return each.second;
  const auto found = learned_.find(subject);
  return found == learned_.end() ? kUnknown : found->second;
}

uint32_t HubStreams::number_by_name(std::string_view name) {
  const auto number = static_cast<uint32_t>(std::ranges::find(names_, name) - names_.begin());
  if (number == names_.size()) names_.emplace_back(name);
  observed_.resize(names_.size());
  return number;
}

bool HubStreams::has_number(std::string_view name) const {
  return std::ranges::find(names_, name) != names_.end();
}

bool HubStreams::learn(const std::string& subject, uint32_t number) {
  const uint32_t expected = number_of(subject);
  if (number == expected) return false;
  if (listed(subject) != nullptr) {
    observed_[expected].shares_subjects = true;
    return false;
  }
  if (learned_.size() >= kMostLearned) learned_.clear();
  learned_[subject] = number;
  return true;
}

}  // namespace pipit
