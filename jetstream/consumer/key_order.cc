#include "jetstream/consumer/key_order.h"

#include <algorithm>
#include <memory>

#include "protocol/to_size.h"

namespace pipit::js {
namespace {

constexpr uint64_t kNextHeld = 64;
constexpr size_t kKeysListedAtOnce = 256, kShownKeyBytes = 128;

// Writes the key into `key`, and returns that. A missing token counts as empty.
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

// A count must never be too low, or jobs would be skipped. So it is of the same moment as the list.
Result<void> count_held(store::Snapshot& moment, const store::SubjectFilter& wanted,
                        HeldListing& listing) {
  auto seqs = moment.list_range(wanted, listing.range, kNextHeld);
  if (!seqs) return seqs.take_error();
  listing.seqs = std::move(seqs).value();
  listing.held = listing.seqs.size();
  if (listing.held < kNextHeld) return {};
  const auto all = moment.count(wanted, listing.range.first);
  const auto later = moment.count(wanted, listing.range.last + 1);
  if (!all || !later) return all ? later.error() : all.error();
  listing.held = all.value() - later.value();
  return {};
}

}  // namespace

Result<void> list_held(const StreamSetup& stream, const ConsumerFilter& filter,
                       const KeyTokens& tokens, std::vector<HeldListing>& listings) {
  std::unique_ptr<store::Snapshot> moment;
  std::string text;
  for (HeldListing& listing : listings) {
    store::SubjectFilter wanted;
    if (listing.is_literal) {
      wanted.literal = listing.prefix;
    } else {
      wanted.prefix = listing.prefix;
      wanted.matches = [&](std::string_view subject) {
        return subject.starts_with(listing.prefix) &&
               key_of(tokens, subject, text) == listing.key && filter.takes(subject);
      };
    }
    if (listing.counts) {
      if (!moment) {
        auto taken = stream.store->snapshot(stream.id);
        if (!taken) return taken.take_error();
        moment = std::move(taken).value();
      }
      PIPIT_TRY(count_held(*moment, wanted, listing));
      continue;
    }
    const size_t most = to_size(std::min(listing.held, kNextHeld));
    auto seqs = stream.store->list(stream.id, wanted, listing.range.first, most);
    if (!seqs) return seqs.take_error();
    listing.seqs = std::move(seqs).value();
    std::erase_if(listing.seqs, [&listing](uint64_t seq) { return seq > listing.range.last; });
    if (listing.seqs.size() < most) listing.held = listing.seqs.size();
  }
  return {};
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
    if (key.held == 0 || key.pending == 0 ||
        (figures.blocker.seq != 0 && figures.blocker.since_ns <= key.since_ns))
      continue;
    figures.blocker = {text.substr(0, kShownKeyBytes), key.job, key.held, key.since_ns};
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

// Sorts a key without pending jobs into free_, or erases it if it is not active, which invalidates `entry`.
void KeyOrder::update(Entry& entry) {
  Key& key = entry.second;
  if (key.place) free_.erase(*std::exchange(key.place, std::nullopt));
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

bool KeyOrder::hold(uint64_t seq, std::string_view subject, int64_t now_ns) {
  const auto found = keys_.find(key_of(tokens_, subject, text_));
  if (found == keys_.end() || !found->second.is_active()) return false;
  Key& key = found->second;
  if (key.held == 0) {
    key.from = seq;
    key.since_ns = now_ns;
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

void KeyOrder::begin(uint64_t seq, std::string_view subject, int64_t now_ns) {
  if (pending_.contains(seq)) return;
  Entry& entry = entry_of(key_of(tokens_, subject, text_));
  pending_.emplace(seq, &entry);
  ++entry.second.pending;
  entry.second.job = seq;
  entry.second.since_ns = now_ns;
  update(entry);
}

void KeyOrder::end(uint64_t seq) {
  const auto node = pending_.extract(seq);
  if (!node) return;
  --node.mapped()->second.pending;
  update(*node.mapped());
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

std::vector<HeldListing> KeyOrder::wanted_listings(bool counts) const {
  std::vector<HeldListing> listings;
  const auto add = [&](const Entry& entry) {
    const Key& key = entry.second;
    listings.push_back({entry.first,
                        key.prefix,
                        key.is_literal,
                        {key.from, passed_},
                        key.held,
                        counts && key.held > 0});
  };
  if (counts) {
    for (size_t left = invalid_.size(); left > 0 && listings.size() < kKeysListedAtOnce; --left)
      add(*invalid_[left - 1]);
    return listings;
  }
  size_t looked = 0;
  for (auto at = free_.begin(); at != free_.end() && looked < kKeysListedAtOnce; ++at, ++looked)
    if (due_of(at->second->second).seq == 0) add(*at->second);
  return listings;
}

void KeyOrder::listed(const std::vector<HeldListing>& listings) {
  for (const HeldListing& listing : listings) {
    Entry& entry = entry_of(listing.key);
    Key& key = entry.second;
    if (listing.counts || listing.held == 0) key.is_invalid = false;
    key.next = listing.seqs;
    if (!key.next.empty()) key.from = key.next.front();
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

// The count 0 says that the key holds no job any more.
void KeyOrder::write(std::string& out, const Entry& entry) const {
  const Key& key = entry.second;
  out += kRecord;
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
}

void KeyOrder::take_changes(std::string& out) {
  for (Entry* const entry : changed_) {
    write(out, *entry);
    entry->second.has_changed = false;
    if (!entry->second.is_active()) update(*entry);
  }
  changed_.clear();
}

void KeyOrder::apply(VarintReader& reader) {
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
}

}  // namespace pipit::js
