#include "jetstream/store/state/subject_tails.h"

#include <algorithm>
#include <functional>

#include "jetstream/store/index/index.h"

namespace pipit::js::store {

// The store hands out sequences again after a failed write, so `seq` may lie below both bounds.
void SubjectTail::append(uint64_t seq) {
  from = std::min(from, seq);
  listed_to = std::min(listed_to, seq);
  ++count;
}

void SubjectTail::remove(uint64_t seq) {
  if (seq < from) return;
  --count;
  const auto listed = std::ranges::lower_bound(oldest, seq, std::greater());
  if (listed != oldest.end() && *listed == seq) oldest.erase(listed);
}

void SubjectTail::restore(uint64_t seq) {
  if (seq >= from) prepend(1, std::min(seq, oldest.empty() ? listed_to : oldest.back()));
}

void SubjectTail::prepend(uint64_t messages, uint64_t seq) {
  count += messages;
  oldest.clear();
  listed_to = seq;
}

SubjectTail* SubjectTails::find(StreamId stream, std::string_view subject) {
  if (entries_.empty()) return nullptr;
  const auto found = entries_.find({stream, hash_subject(subject)});
  return found != entries_.end() && found->second.subject == subject ? &found->second.tail
                                                                     : nullptr;
}

bool SubjectTails::has(StreamId stream) const {
  const auto first = entries_.lower_bound({stream, 0});
  return first != entries_.end() && first->first.first == stream;
}

void SubjectTails::keep(StreamId stream, std::string_view subject, SubjectTail tail) {
  constexpr size_t kOverheadBytes = 64;  // the links of the node, and the allocator's headers
  const Key key{stream, hash_subject(subject)};
  if (const auto former = entries_.find(key); former != entries_.end()) erase(former);
  const size_t bytes = sizeof(Entries::value_type) + kOverheadBytes + subject.size() +
                       tail.oldest.capacity() * sizeof(uint64_t);
  make_room(bytes);
  entries_.emplace(key, Entry{std::string(subject), std::move(tail), bytes});
  bytes_ += bytes;
}

void SubjectTails::forget(StreamId stream) {
  auto entry = entries_.lower_bound({stream, 0});
  while (entry != entries_.end() && entry->first.first == stream) entry = erase(entry);
}

void SubjectTails::set_size(size_t bytes) {
  max_bytes_ = std::max(bytes, kLeastBytes);
  make_room(0);
}

size_t SubjectTails::max_listed() const {
  return max_bytes_ / 2 / sizeof(uint64_t) / (entries_.size() + 1) + 1;
}

SubjectTails::Entries::iterator SubjectTails::erase(Entries::iterator entry) {
  bytes_ -= entry->second.bytes;
  return entries_.erase(entry);
}

void SubjectTails::make_room(size_t bytes) {
  while (!entries_.empty() && bytes_ + bytes > max_bytes_) {
    auto next = entries_.upper_bound(evicted_);
    if (next == entries_.end()) next = entries_.begin();
    evicted_ = next->first;
    erase(next);
  }
}

}  // namespace pipit::js::store
