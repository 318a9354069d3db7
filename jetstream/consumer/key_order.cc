#include "jetstream/consumer/key_order.h"

#include <algorithm>

namespace pipit::js {
namespace {

constexpr size_t kKeysListedAtOnce = 256, kKeysScannedAtOnce = 16'384, kShownKeyBytes = 128;
constexpr char kKeyRecord = 'k', kLingerRecord = 'l';
constexpr size_t kBytesOfLingering = 128;

}  // namespace

const std::string& key_of(const KeyTokens& tokens, std::string_view subject, std::string& key) {
  if (tokens.empty()) return key.assign(subject);
  key.clear();
  uint32_t at = 1;
  for (const uint32_t position : tokens) {
    for (; at < position && !subject.empty(); ++at)
      subject.remove_prefix(std::min(subject.find('.'), subject.size() - 1) + 1);
    if (position != tokens.front()) key += '.';
    key += subject.substr(0, subject.find('.'));
  }
  return key;
}

uint64_t KeyOrder::first_held() const {
  if (held_ == 0) return 0;
  uint64_t first = UINT64_MAX;
  for (const auto& [text, key] : keys_)
    if (key.held > 0) first = std::min(first, key.from);
  return first;
}

bool KeyOrder::holds(uint64_t seq, std::string_view subject) const {
  if (held_ == 0 || seq > passed_) return false;
  const auto found = keys_.find(key_of(tokens_, subject, text_));
  return found != keys_.end() && found->second.held > 0 && seq >= found->second.from;
}

void KeyOrder::describe(JobFigures& figures) const {
  figures.held = held_;
  figures.first_held = first_held();
  for (const auto& [text, key] : keys_) {
    if (key.is_active()) ++figures.active_keys;
    const int64_t since_ns = clock_.date_of(key.since);
    if (key.held == 0 || key.pending == 0 ||
        (figures.blocker.seq != 0 && figures.blocker.since_ns <= since_ns))
      continue;
    figures.blocker = {text.substr(0, kShownKeyBytes), key.job, key.held, since_ns};
  }
}

KeyOrder::Entry& KeyOrder::entry_of(const std::string& text) {
  const auto [found, is_new] = keys_.try_emplace(text);
  if (is_new) bytes_ += kBytesOfKey + text.size();
  return *found;
}

void KeyOrder::set_held(Entry& entry, uint64_t held) {
  Key& key = entry.second;
  held_ = held_ - key.held + held;
  key.held = held;
  if (!std::exchange(key.has_changed, true)) changed_.push_back(&entry);
}

void KeyOrder::set_prefix(Key& key, std::string_view prefix, bool is_literal) {
  bytes_ = bytes_ - key.prefix.size() + prefix.size();
  key.prefix = std::string(prefix);
  key.is_literal = is_literal;
}

bool KeyOrder::is_narrow(const Key& key) const {
  return key.is_literal || tokens_.empty() ||
         static_cast<uint64_t>(std::ranges::count(key.prefix, '.')) >= tokens_.back();
}

// Sorts a key without pending jobs into free_, or erases it if it is not active, which invalidates `entry`.
void KeyOrder::update(Entry& entry) {
  Key& key = entry.second;
  if (key.place) free_.erase(*std::exchange(key.place, std::nullopt));
  const bool is_short =
      key.held > key.next.size() && key.next.size() <= kNextHeld / 2 && !is_narrow(key);
  if (std::exchange(key.is_short, is_short) != is_short) {
    if (is_short)
      short_.insert(&entry);
    else
      short_.erase(&entry);
  }
  if (key.pending > 0) return;
  if (key.is_active()) {
    key.place = free_.emplace(
        key.replays.empty() ? std::pair(true, key.from) : std::pair(false, key.replays.front()),
        &entry);
  } else if (!key.has_changed && !key.is_invalid) {
    bytes_ -= kBytesOfKey + entry.first.size() + key.prefix.size();
    keys_.erase(keys_.find(entry.first));
  }
}

bool KeyOrder::hold(uint64_t seq, std::string_view subject, Instant now) {
  const auto found = keys_.find(key_of(tokens_, subject, text_));
  if (found == keys_.end() || !found->second.is_active()) return false;
  Key& key = found->second;
  if (key.held == 0) {
    key.from = seq;
    key.since = now;
    set_prefix(key, subject, true);
  } else if (key.is_literal ? subject != key.prefix : !subject.starts_with(key.prefix)) {
    const auto common = std::ranges::mismatch(subject, key.prefix).in1 - subject.begin();
    set_prefix(key, subject.substr(0, static_cast<size_t>(common)), false);
  }
  if (key.next.size() == key.held && key.held < kNextHeld) key.next.push_back(seq);
  set_held(*found, key.held + 1);
  passed_ = seq;
  return true;
}

bool KeyOrder::hold_replay(uint64_t seq, std::string_view subject) {
  const auto found = keys_.find(key_of(tokens_, subject, text_));
  if (found == keys_.end() || !found->second.is_active()) return false;
  found->second.replays.push_back(seq);
  update(*found);
  return true;
}

void KeyOrder::begin(uint64_t seq, std::string_view subject, Instant now) {
  if (!pending_.contains(seq)) begin(seq, entry_of(key_of(tokens_, subject, text_)), now);
}

void KeyOrder::begin(uint64_t seq, Entry& entry, Instant now) {
  pending_.emplace(seq, &entry);
  ++entry.second.pending;
  entry.second.job = seq;
  entry.second.since = now;
  update(entry);
}

void KeyOrder::end(uint64_t seq) {
  const auto node = pending_.extract(seq);
  if (!node) return;
  if (lingering_.contains(seq)) set_lingering(seq, {});
  --node.mapped()->second.pending;
  update(*node.mapped());
}

void KeyOrder::linger(uint64_t seq, Instant until) {
  if (pending_.contains(seq)) set_lingering(seq, std::max(until, Instant::past()));
}

void KeyOrder::end_lingering(Instant now) {
  while (!by_end_.empty() && by_end_.begin()->first <= now) end(by_end_.begin()->second);
}

// If `until` is none, the job stops lingering.
void KeyOrder::set_lingering(uint64_t seq, Instant until) {
  if (const auto old = lingering_.extract(seq)) {
    by_end_.erase({old.mapped(), seq});
    bytes_ -= kBytesOfLingering;
  }
  write_lingering(linger_changes_, seq, until);
  if (!until) return;
  lingering_.emplace(seq, until);
  by_end_.emplace(until, seq);
  bytes_ += kBytesOfLingering;
}

void KeyOrder::write_lingering(std::string& out, uint64_t seq, Instant until) const {
  out += kLingerRecord;
  put_varint(out, seq);
  put_signed(out, clock_.date_of(until));
  if (!until) return;
  const Entry& entry = *pending_.find(seq)->second;
  put_text(out, entry.first);
  put_signed(out, clock_.date_of(entry.second.since));
}

KeyOrder::Due KeyOrder::due_of(const Key& key) {
  if (!key.replays.empty()) return {key.replays.front(), true};
  return {key.next.empty() ? 0 : key.next.front(), false};
}

std::vector<uint64_t> KeyOrder::upcoming(size_t most) const {
  std::vector<uint64_t> seqs;
  for (auto at = free_.begin(); at != free_.end() && seqs.size() < most; ++at) {
    const Due due = due_of(at->second->second);
    if (due.seq == 0 || due.is_replay != next().is_replay) break;
    seqs.push_back(due.seq);
  }
  return seqs;
}

void KeyOrder::pop() {
  Entry& entry = *free_.begin()->second;
  Key& key = entry.second;
  if (!key.replays.empty()) {
    key.replays.erase(key.replays.begin());
  } else {
    key.from = key.next.size() > 1 ? key.next[1] : key.next.front() + 1;
    key.next.erase(key.next.begin());
    set_held(entry, key.held - 1);
  }
  update(entry);
}

void KeyOrder::invalidate(uint64_t below) {
  if (held_ == 0) return;
  for (Entry& entry : keys_) {
    Key& key = entry.second;
    if (key.held > 0 && key.from < below && !std::exchange(key.is_invalid, true))
      invalid_.push_back(&entry);
  }
}

HeldListing KeyOrder::listing_of(const Entry& entry, bool counts) const {
  const Key& key = entry.second;
  HeldListing listing{entry.first,         key.prefix, key.is_literal,        is_narrow(key),
                      {key.from, passed_}, key.held,   counts && key.held > 0};
  if (!counts) listing.seqs = key.next;
  if (!listing.seqs.empty()) listing.range.first = listing.seqs.back() + 1;
  return listing;
}

std::vector<HeldListing> KeyOrder::wanted_listings(bool counts) const {
  std::vector<HeldListing> listings;
  if (counts) {
    size_t narrow = 0;
    for (auto at = invalid_.rbegin(); at != invalid_.rend() && narrow < kKeysListedAtOnce &&
                                      listings.size() < kKeysScannedAtOnce;
         ++at) {
      listings.push_back(listing_of(**at, true));
      narrow += listings.back().is_narrow ? 1 : 0;
    }
    return listings;
  }
  const Entry& first = *free_.begin()->second;
  if (is_narrow(first.second)) {
    size_t looked = 0;
    for (auto at = free_.begin(); at != free_.end() && looked < kKeysListedAtOnce; ++at, ++looked)
      if (const Key& key = at->second->second; due_of(key).seq == 0 && is_narrow(key))
        listings.push_back(listing_of(*at->second, false));
    return listings;
  }
  // The scan for the first key also fills the lists of the keys that will soon need one.
  listings.push_back(listing_of(first, false));
  for (auto at = short_.begin(); at != short_.end() && listings.size() < kKeysScannedAtOnce; ++at) {
    const Key& key = (*at)->second;
    if (*at != &first && (key.next.empty() ? key.from : key.next.back()) >= first.second.from)
      listings.push_back(listing_of(**at, false));
  }
  if (listings.size() < kScannedKeysLeast) listings.resize(1);
  return listings;
}

void KeyOrder::listed(const std::vector<HeldListing>& listings) {
  for (const HeldListing& listing : listings) {
    Entry& entry = entry_of(listing.key);
    Key& key = entry.second;
    if (listing.counts || listing.held == 0) key.is_invalid = false;
    key.next = listing.seqs;
    key.from = key.next.empty() ? listing.range.first : key.next.front();
    set_held(entry, listing.held);  // so update() keeps the entry
    update(entry);
  }
  std::erase_if(invalid_, [](const Entry* entry) { return !entry->second.is_invalid; });
}

void KeyOrder::roll_back(uint64_t last_seq) {
  if (passed_ <= last_seq) return;
  passed_ = last_seq;
  // New jobs get the lost sequences, and may be held before their key is counted again.
  for (auto& [text, key] : keys_) key.from = std::min(key.from, last_seq + 1);
  invalidate(UINT64_MAX);
}

// A record with the count 0 means that the key no longer has held jobs.
void KeyOrder::write(std::string& out, const Entry& entry) const {
  const Key& key = entry.second;
  out += kKeyRecord;
  put_text(out, entry.first);
  put_varint(out, key.held);
  if (key.held == 0) return;
  put_varint(out, key.from);
  put_varint(out, passed_);
  put_varint(out, key.is_literal ? 1 : 0);
  put_text(out, key.prefix);
}

void KeyOrder::encode(std::string& out) const {
  for (const Entry& entry : keys_)
    if (entry.second.held > 0) write(out, entry);
  for (const auto& [seq, until] : lingering_) write_lingering(out, seq, until);
}

void KeyOrder::take_changes(std::string& out) {
  for (Entry* const entry : changed_) {
    write(out, *entry);
    entry->second.has_changed = false;
    if (!entry->second.is_active()) update(*entry);
  }
  changed_.clear();
  out += std::exchange(linger_changes_, {});
}

void KeyOrder::apply_lingering(VarintReader& reader, int64_t ahead_ns) {
  const uint64_t seq = reader.number();
  const ClockOffset stored(clock_.ns() + ahead_ns);
  const Instant until = stored.instant_of(reader.signed_number());
  end(seq);
  if (!until) return;
  Entry& entry = entry_of(std::string(reader.text()));
  begin(seq, entry, stored.instant_of(reader.signed_number()));
  linger(seq, until);
}

bool KeyOrder::apply(char kind, VarintReader& reader, int64_t ahead_ns) {
  if (kind == kLingerRecord) apply_lingering(reader, ahead_ns);
  if (kind != kKeyRecord) return kind == kLingerRecord;
  Entry& entry = entry_of(std::string(reader.text()));
  Key& key = entry.second;
  held_ -= key.held;
  held_ += key.held = reader.number();
  if (key.held > 0) {
    key.from = reader.number();
    passed_ = reader.number();
    const bool is_literal = reader.number() != 0;
    set_prefix(key, reader.text(), is_literal);
  }
  update(entry);
  return true;
}

}  // namespace pipit::js
