// This part of Jobs turns failed jobs into dead letters, and accepts replayed dead letters.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/consumer/jobs.h"
#include "protocol/quote.h"

namespace pipit::js {
namespace {

constexpr size_t kTermTextBytes = 256;
// The total size of the +TERM texts of jobs that wait beyond the first order.
constexpr uint64_t kWaitingTextBytes = uint64_t{8} << 20;
// Further failed jobs of a deleted or reset consumer stay in their stream.
constexpr size_t kAbandonedMost = 100'000;
constexpr int64_t kLettersRetryNs = 1'000'000'000;

// Converts the text to a header value, truncating it at a UTF-8 character boundary.
std::string header_text(std::string_view text) {
  size_t size = std::min(text.size(), kTermTextBytes);
  while (size < text.size() && size + 3 > kTermTextBytes && (text[size] & 0xc0) == 0x80) --size;
  std::string kept(text.substr(0, size));
  std::ranges::replace_if(kept, [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  return kept;
}

}  // namespace

void Jobs::log(const std::string& text) const {
  world_.settings().log(Settings::Say::warning,
                        "Consumer " + proto::quoted(owner_->setup()->name()) + " of stream " +
                            proto::quoted(world_.stream().name()) + text);
}

bool Jobs::set_receivers(DeadLetterStreams streams) {
  settle();
  const bool was_stored = stores_expectation();
  const SetupRef former = std::exchange(streams_, std::move(streams)).receiver;
  const SetupRef& receiver = streams_.receiver;
  if (receiver || former) expects_receiver_ = receiver || streams_.is_deleted;
  if (stores_expectation() != was_stored) write_expectation(changes_);
  if (receiver && former && receiver->name() != former->name())
    log(" now sends its dead letters to " + proto::quoted(receiver->name()) +
        ", and no longer to " + proto::quoted(former->name()));
  retry_at_ = {};
  if (!receiver || !former || !receiver->is_same(*former)) refusal_.clear();
  // A job in progress stays until its worker replies, because it occupies its key.
  std::vector<uint64_t> homeless;
  for (const auto& [id, replay] : replays_.all()) {
    const SetupRef home = home_of(id);
    if (!home && !is_in_work(id)) homeless.push_back(id);
    dying_.set_needs_room(id, home != receiver);
  }
  for (const uint64_t id : homeless) drop_replay(id);
  if (!receiver && parked() > 0) release_dying();
  if (!receiver && former && state_.given_up() > 0)
    log(" has lost its dead-letter stream " + proto::quoted(former->name()) + "; " +
        std::to_string(state_.given_up()) + " failed jobs wait for another one");
  return !homeless.empty();
}

bool Jobs::is_in_work(uint64_t seq) const {
  const auto found = state_.pending().find(seq);
  return found != state_.pending().end() && found->second.queued == 0 && !found->second.is_parked &&
         !is_delayed(seq, state_.deliveries(seq));
}

// Returns a replay's dead-letter stream, or null if that was deleted or no longer lists the consumer.
SetupRef Jobs::home_of(uint64_t id) const {
  const Replay* const replay = replay_of(id);
  return replay == nullptr ? nullptr : streams_.find(replay->home_ns);
}

void Jobs::drop_replay(uint64_t id) {
  if (keys_) keys_->end(id);
  state_.removed(id);
  replays_.erase(id);
  loaded_.erase(id);
  settle();
}

// The jobs keep their Death entries, because their dead letters may be stored already.
void Jobs::release_dying() {
  for (const Death& death : dying_.first(SIZE_MAX)) {
    state_.exceed(death.seq);
    dying_.mark(death.seq, false, false);
  }
  settle();
}

bool Jobs::die(uint64_t seq, Death::Reason reason, std::string_view text) {
  if (is_dying(seq)) return true;
  const bool is_replay = replay_of(seq) != nullptr;
  if (is_replay && !home_of(seq)) {
    drop_replay(seq);
    return true;
  }
  const bool is_terminated = reason == Death::Reason::terminated;
  if (!has_receiver() && !(is_terminated && expects_receiver_)) return false;
  state_.park(seq);
  if (keys_) keys_->end(seq);
  if (is_replay || (has_receiver() && is_pending(seq) && dying_.size() < kLettersAtOnce)) {
    dying_.add({seq, 0, reason, state_.deliveries(seq), header_text(text), is_replay, true},
               world_.date_ns());
    if (!is_replay) return true;
    dying_.set_needs_room(seq, home_of(seq) != streams_.receiver);
    retry_at_ = {};  // even a full dead-letter stream may accept it
    return true;
  }
  state_.exceed(seq);
  if (is_terminated) {
    const bool has_room =
        terminated_.memory_bytes() < std::min(kWaitingTextBytes, owner_->memory_room());
    terminated_.add(seq, has_room ? header_text(text) : std::string());
  }
  return true;
}

// There may be millions of given-up jobs, so only a few get Death entries at a time.
void Jobs::adopt_given_up(size_t most) {
  if (backlog() <= dying_.size() - parked()) return;
  for (auto run = state_.next_given_up(0); run && dying_.size() < most;
       run = state_.next_given_up(run->first + 1)) {
    const uint64_t seq = run->first;
    if (dying_.find(seq) != nullptr) continue;
    Death death{.seq = seq, .deliveries = run->times};
    if (terminated_.contains(seq)) {
      death.reason = Death::Reason::terminated;
      death.text = terminated_.text_of(seq);
    }
    dying_.add(std::move(death), world_.date_ns());
  }
}

void Jobs::tend_letters() {
  const auto first = state_.next_given_up(0);
  terminated_.drop_below(first ? first->first : UINT64_MAX);
  const Instant now = world_.now();
  if (sending_) return;
  // Forget the failed jobs that the stream has removed.
  if (dying_.size() > parked() && (!first || (has_receiver() && retry_at_ <= now)))
    for (const Death& death : dying_.first(SIZE_MAX))
      if (!death.is_parked && !is_given_up(death.seq)) dying_.erase(death.seq);
  adopt_given_up(kLettersAtOnce);
  if (dying_.empty() || !has_receiver()) return refusal_.clear();
  if (now < retry_at_) return;
  wants_sync_ = true;
  retry_at_ = now + kLettersRetryNs;
}

// The items of an order are of one kind, and concern the same streams.
LetterOrderRef Jobs::first_order(size_t most) const {
  std::vector<Death> deaths = dying_.first(most);
  const Death::Kind kind = deaths.front().kind();
  const SetupRef home = home_of(deaths.front().seq);
  auto order = std::make_shared<LetterOrder>(
      LetterOrder{kind == Death::Kind::deletion ? home : streams_.receiver, owner_->setup(), home});
  for (Death& death : deaths) {
    if (death.kind() != kind || home_of(death.seq) != home) continue;
    const uint64_t old_letter = home ? replay_of(death.seq)->letter : 0;
    order->items.push_back({std::move(death), old_letter});
  }
  return order;
}

void Jobs::saved(const Result<store::Ticket>& ticket) {
  wants_sync_ = false;
  if (dying_.empty() || !has_receiver()) return;
  if (!ticket) {
    refusal_ = ticket.error().text;
    return;
  }
  sending_ = first_order(kLettersAtOnce);
  owner_->send_letters(ticket.value(), sending_);
}

// Step 3 of the description in jobs.h.
void Jobs::finish(uint64_t seq) {
  if (replay_of(seq) == nullptr) world_.consumed(seq);
  state_.removed(seq);
  dying_.erase(seq);
}

bool Jobs::finished(const LetterOrder& order) {
  const Instant now = world_.now();
  sending_ = nullptr;
  const bool is_of_receiver = has_receiver() && order.receiver->is_same(*streams_.receiver);
  // A successful order for replayed jobs does not prove that the dead-letter stream has space.
  if (order.old_home ? !order.refusal.empty() : is_of_receiver) refusal_ = order.refusal;
  // A replayed job that has ended meanwhile may make room.
  if (retry_at_) retry_at_ = order.refusal.empty() ? Instant() : now + kLettersRetryNs;
  bool has_finished = false;
  for (const LetterOrder::Item& item : order.items) {
    const Death& death = item.death;
    const bool is_lettered = item.fate == LetterOrder::Fate::lettered;
    if (is_lettered) {
      ++(death.reason == Death::Reason::terminated ? terminated_letters_ : max_deliver_letters_);
      letter_at_ = now;
    }
    const Death* const same = dying_.find(death.seq);
    if (item.fate == LetterOrder::Fate::open || same == nullptr || same->number != death.number)
      continue;
    has_finished = true;
    if (is_lettered && item.old_letter != 0)
      dying_.add({death.seq, 0, Death::Reason::acknowledged, 0, {}, true, true}, world_.date_ns());
    else
      finish(death.seq);
  }
  settle();
  return has_finished;
}

void Jobs::abandon() {
  settle();
  if (!has_receiver()) return;
  if (refusal_.empty()) adopt_given_up(kAbandonedMost);
  if (const LetterOrderRef order = std::exchange(sending_, nullptr)) {
    order->is_abandoned = true;
    for (const LetterOrder::Item& item : order->items) dying_.erase(item.death.seq);
  }
  while (!dying_.empty()) {
    const LetterOrderRef rest = first_order(SIZE_MAX);
    if (!rest->old_home && !refusal_.empty()) return;
    for (const LetterOrder::Item& item : rest->items) dying_.erase(item.death.seq);
    rest->is_abandoned = true;
    owner_->send_letters(0, rest);
  }
}

bool Jobs::replay(ReplayOrder& order) {
  if (!streams_.find(order.home_ns)) return false;
  settle();
  uint64_t room = owner_->memory_room() / Replays::kBytesOfEach;
  // Replays from a former dead-letter stream may have failed again, and wait for the space that
  // these replays would free.
  const bool makes_room = streams_.shadowed && streams_.receiver->life_ns() == order.home_ns;
  const size_t waiting = makes_room ? std::min(parked(), replays_.all().size()) : 0;
  const size_t most = ReplayOrder::kMost + std::min(waiting, ReplayOrder::kMost);
  for (const ReplayOrder::Letter& each : order.letters) {
    if (replays_.has_letter(order.home_ns, each.letter)) {
      ++order.skipped.replaying;
    } else if (replays_.all().size() >= most || (room == 0 && replays_.all().size() > waiting)) {
      order.next_seq = each.letter;
      break;
    } else {
      replays_.add({each.letter, order.home_ns, each.job, each.ts_ns}, state_.delivered().stream);
      ++order.replayed;
      room -= std::min<uint64_t>(room, 1);
    }
  }
  return true;
}

}  // namespace pipit::js
