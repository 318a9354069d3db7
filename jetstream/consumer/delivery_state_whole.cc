// This part of DeliveryState writes and reads the whole state: for the store, and as plain values for backups.
#include <algorithm>
#include <utility>

#include "jetstream/consumer/delivery_state.h"
#include "jetstream/store/varint.h"
#include "protocol/to_size.h"

namespace pipit::js {
namespace {

constexpr int64_t kStoredTimeUnitNs = 1'000'000;
// Version 2 appends begins_at(), version 3 stores counts as runs, and version 4 adds
// Repeats::unseen. Earlier releases know fewer versions, so encode() uses the lowest possible one.
constexpr uint64_t kStateVersion = 1, kResetVersion = 2, kRunsVersion = 3, kUnseenVersion = 4;
constexpr uint64_t kCountedSingly =
    1'000'000;  // deliveries beyond the first, in states of versions 1 and 2

}  // namespace

template <class Visit>
void DeliveryState::visit_counts(const Visit& visit) const {
  if (!repeats_) return;
  const DeliveryCounts::Runs& counts = repeats_->counts.runs();
  auto counted = counts.begin();
  std::optional<GivenUpMessages::Run> dropped = next_given_up(0), joined;
  while (dropped || counted != counts.end()) {
    GivenUpMessages::Run run;
    if (dropped && (counted == counts.end() || dropped->first < counted->first)) {
      run = *dropped;
      dropped = next_given_up(run.last + 1);
    } else {
      run = {counted->first, counted->second.last, counted->second.times};
      ++counted;
    }
    if (joined && joined->last + 1 == run.first && joined->times == run.times)
      run.first = joined->first;
    else if (joined)
      visit(*joined);
    joined = run;
  }
  if (joined) visit(*joined);
}

// Messages of the run that are not pending were given up.
void DeliveryState::restore_counts(GivenUpMessages::Run run) {
  Repeats& repeats = repeats_.make();
  repeats.erase({run.first, run.last});
  auto waits = pending().lower_bound(run.first);
  for (; waits != pending().end() && waits->first <= run.last; ++waits) {
    if (waits->first > run.first) repeats.given_up.insert({run.first, waits->first - 1, run.times});
    repeats.counts.set(waits->first, run.times);
    run.first = waits->first + 1;
  }
  if (run.first <= run.last) repeats.given_up.insert(run);
}

void DeliveryState::use_clock(const ClockOffset& clock, int64_t ahead_ns) {
  const ClockOffset& before = *std::exchange(clock_, &clock);
  if (&before == &clock || !open_) return;
  for (auto& [seq, each] : open_->pending)
    if (each.at) each.at = clock.instant_of(before.date_of(each.at) - ahead_ns);
}

size_t DeliveryState::encoded_bytes() const {
  constexpr size_t kPendingBytes = 12, kCountBytes = 2, kRunBytes = 12;
  const size_t counts =
      redelivered() > kCountedSingly
          ? kRunBytes * (repeats_->counts.runs().size() + to_size(repeats_->given_up.most_runs()))
          : kCountBytes * to_size(redelivered());
  return kPendingBytes * pending().size() + counts;
}

std::string DeliveryState::encode() const {
  const Repeats none;
  const std::set<uint64_t>& unseen = repeats_ ? repeats_->unseen : none.unseen;
  std::string out;
  const bool runs = redelivered() > kCountedSingly || !unseen.empty();
  put_varint(out, !unseen.empty()   ? kUnseenVersion
                  : runs            ? kRunsVersion
                  : begins_at_ == 0 ? kStateVersion
                                    : kResetVersion);
  for (const uint64_t value :
       {delivered_.consumer, delivered_.stream, floor_.consumer, floor_.stream})
    put_varint(out, value);
  put_varint(out, pending().size());
  uint64_t before = 0;
  for (const auto& [seq, each] : pending()) {
    put_varint(out, seq - std::exchange(before, seq));
    put_varint(out, each.consumer_seq);
    put_signed(out, clock_->date_of(each.at) / kStoredTimeUnitNs);
  }
  uint64_t entries = runs ? 0 : redelivered();
  if (runs) visit_counts([&entries](const GivenUpMessages::Run&) { ++entries; });
  put_varint(out, entries);
  before = 0;
  visit_counts([&](const GivenUpMessages::Run& run) {
    if (runs) {
      put_varint(out, run.first - std::exchange(before, run.last));
      put_varint(out, run.last - run.first);
      put_varint(out, run.times);
      return;
    }
    for (uint64_t seq = run.first; seq <= run.last; ++seq) {
      put_varint(out, seq - std::exchange(before, seq));
      put_varint(out, run.times);
    }
  });
  if (runs || begins_at_ != 0) put_varint(out, begins_at_);
  before = 0;
  for (const uint64_t each : unseen) put_varint(out, each - std::exchange(before, each));
  return out;
}

bool DeliveryState::decode(std::string_view text) {
  VarintReader reader(text);
  const uint64_t version = reader.number();
  if (version < kStateVersion || version > kUnseenVersion) return false;
  DeliveryState read(policy_, 1);
  read.clock_ = clock_;
  for (uint64_t* const value : {&read.delivered_.consumer, &read.delivered_.stream,
                                &read.floor_.consumer, &read.floor_.stream})
    *value = reader.number();
  uint64_t seq = 0, earlier = 0;
  for (uint64_t left = reader.number(); left > 0 && reader.ok(); --left) {
    seq += reader.number();
    const uint64_t consumer_seq = reader.number();
    read.open_.make().pending[seq] = {
        consumer_seq, clock_->instant_of(reader.signed_number() * kStoredTimeUnitNs), 0};
    if (std::exchange(earlier, consumer_seq) > consumer_seq || seq <= read.floor_.stream ||
        seq > read.delivered_.stream)
      read.open_->is_unordered = true;
  }
  // The id of a replayed job may exceed the delivered sequences.
  const uint64_t highest = std::max(std::exchange(seq, 0), read.delivered_.stream);
  for (uint64_t left = reader.number(); left > 0 && reader.ok(); --left) {
    const uint64_t first = seq + reader.number();
    const uint64_t last = first + (version >= kRunsVersion ? reader.number() : 0);
    const uint64_t times = reader.number();
    if (first < seq || last < first) return false;  // overflow
    if (version >= kRunsVersion && last > highest) return false;
    if (reader.ok()) read.restore_counts({first, last, times});
    seq = last;
  }
  if (version != kStateVersion) read.begins_at_ = reader.number();
  for (seq = 0; version == kUnseenVersion && reader.ok() && !reader.at_end();)
    read.repeats_.make().unseen.insert(seq += reader.number());
  if (!reader.ok() || !reader.at_end()) return false;
  *this = std::move(read);
  return true;
}

DeliveryState::Values DeliveryState::values() const {
  Values values{delivered_, floor_, {}, {}};
  for (const auto& [seq, each] : pending())
    values.pending[seq] = {each.consumer_seq, clock_->date_of(each.at)};
  visit_counts([&values](const GivenUpMessages::Run& run) {
    for (uint64_t seq = run.first; seq <= run.last; ++seq)
      values.redelivered.emplace_hint(values.redelivered.end(), seq, run.times);
  });
  return values;
}

void DeliveryState::set_values(const Values& values) {
  reset(1);
  begins_at_ = 0;
  delivered_ = values.delivered;
  floor_ = {std::min(values.ack_floor.consumer, delivered_.consumer),
            std::min(values.ack_floor.stream, delivered_.stream)};
  if (policy_ == AckPolicy::none) {
    floor_ = delivered_;
    return;
  }
  for (const auto& [seq, pending] : values.pending)
    if (seq > floor_.stream && seq <= delivered_.stream)
      open_.make().pending[seq] = {std::min(pending.consumer_seq, delivered_.consumer),
                                   clock_->instant_of(pending.at_ns), 0};
  uint64_t earlier = 0;
  for (const auto& [seq, each] : pending())
    if (std::exchange(earlier, each.consumer_seq) > each.consumer_seq) open_->is_unordered = true;
  for (const auto& [seq, times] : values.redelivered)
    if (seq <= delivered_.stream && times > 0) restore_counts({seq, seq, times});
  if (pending().empty()) floor_ = delivered_;
}

DeliveryState DeliveryState::plain(uint64_t undelivered) const {
  Values kept = values();
  kept.ack_floor = exact_floor(undelivered);
  if (undelivered != 0) kept.delivered = kept.ack_floor;
  for (const auto& [seq, each] : pending())
    if (each.is_replay) kept.pending.erase(seq), kept.redelivered.erase(seq);
  DeliveryState copy(policy_, 1);
  copy.set_values(kept);
  return copy;
}

}  // namespace pipit::js
