#include "jetstream/stream/outbox_age.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "jetstream/store/varint.h"

namespace pipit::js {
namespace {

// The kind of the internal stream, and the subject of its notes. Each note lists all shifts.
constexpr std::string_view kStepsKind = "steps";

store::StreamId notes_of_steps(const StreamSetup& setup) {
  return setup.internal == nullptr ? 0 : setup.internal->find(setup.id, kStepsKind);
}

// Drops the shifts of messages that have left the stream. After a failure of the disk, new messages get the sequences of
// those that it has taken from the end.
void fit_shifts(std::vector<Expiry::Shift>& shifts, const store::StreamState& state) {
  for (Expiry::Shift& each : shifts) each.through = std::min(each.through, state.last_seq);
  std::erase_if(shifts, [&](const Expiry::Shift& each) {
    return state.messages == 0 || each.through < state.first_seq;
  });
}

}  // namespace

OutboxAge::OutboxAge(const StreamSetup& setup, JsClock& clock)
    : clock_(clock), stepped_ns_(clock.stepped_ns()) {
  (void)load(setup);
}

bool OutboxAge::load(const StreamSetup& setup) {
  if (is_loaded_) return true;
  auto shifts = read(setup);
  is_loaded_ = shifts.ok();
  if (is_loaded_) shifts_ = std::move(shifts).value();
  return is_loaded_;
}

Result<OutboxAge::Shifts> OutboxAge::read(const StreamSetup& setup) {
  Shifts shifts;
  const store::StreamId notes = notes_of_steps(setup);
  if (notes == 0) return shifts;
  const auto latest = setup.store->last(notes, kStepsKind);
  const auto state = setup.store->state(setup.id);
  if (latest.is_undecided()) return latest.error();
  if (latest.is_absent() || !state) return shifts;
  for (VarintReader reader(latest.value().payload); reader.ok() && !reader.at_end();)
    shifts.push_back({.through = reader.number(), .ns = reader.signed_number()});
  fit_shifts(shifts, state.value());
  return shifts;
}

int64_t OutboxAge::date_ns(const StreamSetup& setup) {
  // Another thread may find a step between the two calls, so the date counts only if no step follows it.
  for (;;) {
    const int64_t date_ns = clock_.wall_ns(), stepped_ns = clock_.stepped_ns();
    if (stepped_ns == stepped_ns_ || !load(setup)) return date_ns;
    note(setup, stepped_ns - std::exchange(stepped_ns_, stepped_ns));
  }
}

void OutboxAge::note(const StreamSetup& setup, int64_t step_ns) {
  const auto state = setup.store->state(setup.id);
  if (!state) return;
  const uint64_t last_seq = state.value().last_seq;
  if (shifts_.empty() || shifts_.back().through < last_seq) shifts_.push_back({last_seq, 0});
  fit_shifts(shifts_, state.value());
  if (shifts_.empty()) return;
  for (Expiry::Shift& each : shifts_) each.ns += step_ns;
  if (shifts_.size() > kStepsMost) {
    shifts_[1].ns = std::max(shifts_[0].ns, shifts_[1].ns);
    shifts_.erase(shifts_.begin());
  }
  has_changed_ = true;
  (void)save(setup);
}

Expiry::Shift OutboxAge::shift(const StreamSetup& setup) const {
  if (shifts_.empty()) return {};
  const auto state = setup.store->state(setup.id);
  const uint64_t first_seq = state ? state.value().first_seq : 0;
  const auto found = std::ranges::lower_bound(shifts_, first_seq, {}, &Expiry::Shift::through);
  return found == shifts_.end() ? Expiry::Shift() : *found;
}

bool OutboxAge::save(const StreamSetup& setup) {
  if (saved_seq_ != 0) {
    const auto notes = setup.store->state(notes_of_steps(setup));
    if (!notes || notes.value().last_seq < saved_seq_) has_changed_ = true;
  }
  if (!has_changed_ || setup.internal == nullptr) return true;
  if (const auto state = setup.store->state(setup.id)) fit_shifts(shifts_, state.value());
  store::StreamSettings settings;
  settings.max_msgs = 2;  // a power failure may lose the newest note but keep its eviction
  store::StreamId notes = 0;
  if (!setup.internal->open(setup.id, kStepsKind, std::move(settings), notes)) return false;
  std::string text;
  for (const Expiry::Shift& each : shifts_) {
    put_varint(text, each.through);
    put_signed(text, each.ns);
  }
  store::NewMessage message;
  message.subject = kStepsKind;
  message.payload = text;
  message.synced = true;
  const auto appended = setup.store->append(notes, message);
  if (!appended) return false;
  saved_seq_ = appended.value().seq;
  has_changed_ = false;
  return true;
}

}  // namespace pipit::js
