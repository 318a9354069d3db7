#include "server/parts/mqtt/pending_copies.h"

#include <utility>

#include "server/parts/mqtt/own_copy.h"

namespace pipit::mqtt {

PendingCopies::Recent& PendingCopies::remember(const void* message) {
  Recent& recent = recent_[message];
  if (recent.result == nullptr) recent.result = std::make_shared<js::PublishResult>();
  recent.last_round = begun_rounds_ + 2;
  return recent;
}

void PendingCopies::add(Copy copy) {
  if (copy.is_in_stream) copy.result = remember(copy.held.message.subject.data()).result;
  copy.write = writes_.begin();
  copy.last_round = begun_rounds_ + 1;
  waiting_.push_back(std::move(copy));
}

void PendingCopies::take(js::PublishResult result, std::vector<Copy>& ready) {
  using enum js::PublishResult::Kind;
  if (result.message != nullptr) {
    Recent& recent = remember(result.message);
    if (result.kind == unknown || recent.result->kind == accepted) return;
    if (result.kind == postponed) postponed_[result.report].result = recent.result;
    recent.buffer = std::move(result.buffer);
    *recent.result = std::move(result);
  } else if (const auto node = postponed_.extract(result.report)) {
    *node.mapped().result = std::move(result);
    for (Copy& copy : node.mapped().copies) {
      copy.write = writes_.begin();
      ready.push_back(std::move(copy));
    }
  }
}

std::vector<PendingCopies::Copy> PendingCopies::advance(std::vector<js::PublishResult> results,
                                                        bool has_groups) {
  using enum js::PublishResult::Kind;
  std::vector<Copy> ready;
  for (js::PublishResult& result : results) take(std::move(result), ready);
  auto next = waiting_.begin();
  for (; next != waiting_.end(); ++next) {
    const js::PublishResult* const result = next->result.get();
    if (result != nullptr && result->kind == unknown && next->last_round > ended_rounds_) break;
    if (!has_groups) recent_.erase(next->held.message.subject.data());
    if (result == nullptr || result->kind != postponed) {
      ready.push_back(std::move(*next));
      continue;
    }
    next->held = own_copy(next->held.message);
    writes_.end(next->write);
    postponed_[result->report].copies.push_back(std::move(*next));
  }
  waiting_.erase(waiting_.begin(), next);
  if (waiting_.empty()) waiting_ = std::vector<Copy>();  // frees its memory
  if (std::exchange(swept_rounds_, ended_rounds_) != ended_rounds_)
    std::erase_if(recent_,
                  [this](const auto& entry) { return entry.second.last_round <= ended_rounds_; });
  return ready;
}

bool PendingCopies::begin_round() {
  if (begun_rounds_ != ended_rounds_ || (waiting_.empty() && recent_.empty())) return false;
  ++begun_rounds_;
  return true;
}

}  // namespace pipit::mqtt
