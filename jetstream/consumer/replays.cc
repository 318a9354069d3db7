#include "jetstream/consumer/replays.h"

namespace pipit::js {

uint64_t Replays::letter_of(uint64_t job) const {
  const auto found = letters_.find(job);
  return found == letters_.end() ? 0 : found->second;
}

std::vector<uint64_t> Replays::queued(size_t most) const {
  std::vector<uint64_t> jobs;
  for (auto at = queue_.begin(); at != queue_.end() && jobs.size() < most; ++at)
    jobs.push_back(at->second);
  return jobs;
}

void Replays::add(uint64_t job, uint64_t letter, int64_t receiver_ns) {
  receiver_ns_ = receiver_ns;
  put(job, letter);
  write(changes_, job, letter);
}

void Replays::erase(uint64_t job) {
  if (!letters_.contains(job)) return;
  put(job, 0);
  write(changes_, job, 0);
}

// The letter 0 ends a replay.
void Replays::put(uint64_t job, uint64_t letter) {
  dequeue(job);
  delivered_.erase(job);
  letters_.erase(job);
  if (letter == 0) return;
  letters_.emplace(job, letter);
  queue_.emplace(letter, job);
}

void Replays::write(std::string& out, uint64_t job, uint64_t letter) const {
  out += kRecord;
  put_varint(out, job);
  put_varint(out, letter);
  if (letter != 0) put_signed(out, receiver_ns_);
}

void Replays::encode(std::string& out) const {
  for (const auto& [job, letter] : letters_) write(out, job, letter);
}

void Replays::apply(VarintReader& reader) {
  const uint64_t job = reader.number();
  const uint64_t letter = reader.number();
  if (letter != 0) receiver_ns_ = reader.signed_number();
  if (reader.ok()) put(job, letter);
}

}  // namespace pipit::js
