#include "jetstream/consumer/pending_dead_letters.h"

#include <algorithm>

namespace pipit::js {
namespace {

constexpr size_t kBytesOfDeath = 224;

// A record with the number 0 erases the job's entry.
void write_death(std::string& out, const Death& death) {
  out += PendingDeadLetters::kRecord;
  put_varint(out, death.seq);
  put_varint(out, death.number);
  if (death.number == 0) return;
  put_varint(out, static_cast<uint64_t>(death.reason));
  put_varint(out, death.deliveries);
  put_text(out, death.text);
}

}  // namespace

const Death* PendingDeadLetters::find(uint64_t seq) const {
  const auto found = places_.find(seq);
  return found == places_.end() ? nullptr : &deaths_.find(found->second)->second;
}

std::vector<Death> PendingDeadLetters::first(size_t most) const {
  std::vector<Death> some;
  for (auto at = deaths_.begin(); at != deaths_.end() && some.size() < most; ++at)
    some.push_back(at->second);
  return some;
}

// Numbers follow the clock, so they rise over a restart without a counter that would have to stay in the store.
void PendingDeadLetters::add(Death death, int64_t now_ns) {
  death.number = std::max(last_number_ + 1, static_cast<uint64_t>(now_ns));
  write_death(changes_, death);
  put(std::move(death));
}

void PendingDeadLetters::erase(uint64_t seq) {
  if (remove(seq)) write_death(changes_, {.seq = seq});
}

void PendingDeadLetters::mark(uint64_t seq, bool is_replay, bool is_parked) {
  Death death = *find(seq);
  death.is_replay = is_replay;
  death.is_parked = is_parked;
  put(std::move(death));
}

void PendingDeadLetters::set_needs_room(uint64_t seq, bool needs_room) {
  if (const Death* const death = find(seq); death && death->kind() == Death::Kind::replacement)
    put(*death, needs_room);
}

uint64_t PendingDeadLetters::first_job() const {
  for (const auto& [seq, place] : places_)
    if (deaths_.find(place)->second.kind() == Death::Kind::first_letter) return seq;
  return 0;
}

void PendingDeadLetters::put(Death death, bool needs_room) {
  remove(death.seq);
  const Place place(needs_room ? Death::Kind::first_letter : death.kind(), death.number);
  last_number_ = std::max(last_number_, death.number);
  bytes_ += kBytesOfDeath + death.text.size();
  parked_ += death.is_parked ? 1 : 0;
  places_[death.seq] = place;
  deaths_[place] = std::move(death);
}

bool PendingDeadLetters::remove(uint64_t seq) {
  const auto found = places_.find(seq);
  if (found == places_.end()) return false;
  const auto death = deaths_.extract(found->second);
  bytes_ -= kBytesOfDeath + death.mapped().text.size();
  parked_ -= death.mapped().is_parked ? 1 : 0;
  places_.erase(found);
  return true;
}

void PendingDeadLetters::encode(std::string& out) const {
  for (const auto& [place, death] : deaths_) write_death(out, death);
}

void PendingDeadLetters::apply(VarintReader& reader) {
  Death death;
  death.seq = reader.number();
  death.number = reader.number();
  if (death.number == 0) {
    remove(death.seq);
    return;
  }
  death.reason = static_cast<Death::Reason>(reader.number());
  death.deliveries = reader.number();
  const uint64_t text_bytes = reader.number();
  if (death.seq == 0) return;
  death.text = reader.bytes(text_bytes);
  if (reader.ok()) put(std::move(death));
}

}  // namespace pipit::js
