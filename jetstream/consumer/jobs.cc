#include "jetstream/consumer/jobs.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace pipit::js {
namespace {

constexpr size_t kTermTextBytes = 256;
constexpr int64_t kLettersRetryNs = 1'000'000'000;

// The text as the value of a header. It is cut between two characters of UTF-8.
std::string header_text(std::string_view text) {
  size_t size = std::min(text.size(), kTermTextBytes);
  while (size < text.size() && size + 3 > kTermTextBytes && (text[size] & 0xc0) == 0x80) --size;
  std::string kept(text.substr(0, size));
  std::ranges::replace_if(
      kept, [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  return kept;
}

}  // namespace

Consumer::Jobs::Jobs(Consumer& consumer) : consumer_(consumer), state_(consumer.state_) {
  state_.track_ended();
}

void Consumer::Jobs::restore(std::string_view records) {
  for (VarintReader reader(records); !reader.at_end();) {
    const char kind = reader.take();
    if (kind == DyingJobs::kRecord)
      dying_.apply(reader);
    else if (kind == Replays::kRecord)
      replays_.apply(reader);
    else if (kind == KeyOrder::kRecord && keys_)
      keys_->apply(reader);
    else
      break;
  }
  for (const auto& [seq, letter] : replays_.all()) {
    if (!is_pending(seq)) continue;
    state_.mark_replay(seq);
    replays_.deliver(seq);
  }
  for (const Death& death : dying_.first(SIZE_MAX)) {
    state_.park(death.seq);
    if (!is_pending(death.seq) && !is_given_up(death.seq)) dying_.erase(death.seq);
  }
  if (held() == 0) return;
  const StreamSetup& stream = consumer_.world_.stream();
  if (const auto now = stream.store->state(stream.id)) {
    keys_->roll_back(now.value().last_seq);
    keys_->invalidate(now.value().first_seq);
  }
  consumer_.feed_ = MessageFeed(std::max(keys_->passed(), state_.delivered().stream) + 1);
}

void Consumer::Jobs::set_keys(const std::optional<KeyTokens>& tokens) {
  if (keys_ ? tokens == keys_->tokens() : !tokens) return;
  consumer_.forget_search();
  unknown_.clear();
  if (!tokens) return keys_.reset();
  keys_.emplace(*tokens);
  for (const auto& [seq, pending] : state_.pending()) unknown_.push_back(seq);
}

bool Consumer::Jobs::is_pending(uint64_t seq) const {
  return state_.pending().find(seq) != state_.pending().end();
}

bool Consumer::Jobs::is_given_up(uint64_t seq) const {
  const auto run = state_.next_given_up(seq);
  return run && run->first == seq;
}

void Consumer::Jobs::set_receiver(SetupRef receiver) {
  const bool appears = !receiver_ && receiver;
  receiver_ = std::move(receiver);
  retry_ns_ = 0;
  if (!replays_.all().empty() && (!receiver_ || receiver_->life_ns() != replays_.receiver_ns())) {
    while (!replays_.all().empty()) drop_replay(replays_.all().begin()->first);
    consumer_.forget_search();
  }
  if (!appears) return;
  // Without a receiver, a job whose last delivery got a NAK is given up only by the next pull request.
  std::vector<uint64_t> queued;
  for (const auto& [seq, pending] : state_.pending())
    if (pending.queued != 0) queued.push_back(seq);
  for (const uint64_t seq : queued)
    if (const auto exceeded = state_.give_up(consumer_.config(), seq))
      consumer_.note_exceeded(*exceeded);
}

void Consumer::Jobs::drop_replay(uint64_t seq) {
  state_.removed(seq);
  replays_.erase(seq);
  loaded_.erase(seq);
  settle();
}

void Consumer::Jobs::abandon() {
  settle();
  if (const LetterOrderRef order = std::exchange(sending_, nullptr)) {
    order->is_abandoned = true;
    for (const LetterOrder::Item& item : order->items) dying_.erase(item.death.seq);
  }
  if (!receiver_ || dying_.empty() || !refusal_.empty()) return;
  const LetterOrderRef rest = order_of(dying_.first(SIZE_MAX));
  rest->is_abandoned = true;
  consumer_.world_.send_letters(consumer_, 0, rest);
}

void Consumer::Jobs::reset() {
  abandon();
  dying_ = {};
  replays_ = {};
  loaded_.clear();
  unknown_.clear();
  if (keys_) keys_.emplace(KeyTokens(keys_->tokens()));
}

// A crash may have taken the note of a delivery, and the job is held again.
bool Consumer::Jobs::may_be_held(uint64_t seq) const {
  if (held() == 0 || is_pending(seq)) return false;
  const auto job = consumer_.world_.recent().read(consumer_.world_.stream(), seq);
  return job ? keys_->holds(seq, job.value()->subject) : job.error().code != Errc::invalid_argument;
}

Consumer::Jobs::Ack Consumer::Jobs::take_ack(const AckPlace& place, const AckWord& word) {
  const uint64_t seq = place.stream_seq;
  settle();
  if (is_dying(seq)) return Ack::taken;
  if (may_be_held(seq)) return Ack::ignored;
  if (is_replay(seq)) {
    // A late answer to a delivery before the job's death.
    if (!is_pending(seq) || place.consumer_seq < state_.pending().find(seq)->second.consumer_seq)
      return Ack::ignored;
    if (word.kind == AckKind::ack || word.kind == AckKind::next) {
      die(seq, Death::Reason::acknowledged);
      return Ack::taken;
    }
  }
  if (word.kind != AckKind::term || !(is_pending(seq) || is_given_up(seq)) ||
      !die(seq, Death::Reason::terminated, word.rest))
    return Ack::usual;
  consumer_.note({ConsumerEvent::Kind::terminated, seq, place.consumer_seq, place.deliveries,
                  std::string(word.rest), 0});
  return Ack::taken;
}

bool Consumer::Jobs::die(uint64_t seq, Death::Reason reason, std::string_view text) {
  if (is_dying(seq)) return true;
  if (!receiver_) return false;
  const uint64_t deliveries =
      is_pending(seq) ? state_.deliveries(seq) : state_.next_given_up(seq)->times;
  dying_.add({seq, 0, reason, deliveries, header_text(text)}, consumer_.world_.now_ns());
  state_.park(seq);
  return true;
}

void Consumer::Jobs::settle() {
  for (const uint64_t seq : state_.take_ended()) {
    dying_.erase(seq);
    replays_.erase(seq);
    if (keys_) keys_->end(seq);
  }
}

// Step 3.
void Consumer::Jobs::finish(uint64_t seq) {
  if (!is_replay(seq)) consumer_.world_.consumed(seq);
  state_.removed(seq);
  dying_.erase(seq);
  consumer_.acked_ns_ = consumer_.world_.now_ns();
}

// There may be millions, so they die a few at a time.
void Consumer::Jobs::adopt_given_up() {
  for (auto run = state_.next_given_up(0); run && dying_.size() < kLettersAtOnce;
       run = state_.next_given_up(run->first + 1))
    die(run->first, Death::Reason::max_deliver);
}

// The receiver of letters was removed, so the consumer gives up or finishes its dying jobs without letters.
void Consumer::Jobs::release_dying() {
  for (const Death& death : dying_.first(SIZE_MAX)) {
    dying_.erase(death.seq);
    if (death.reason == Death::Reason::max_deliver)
      consumer_.give_up(death.seq);
    else
      finish(death.seq);
  }
  consumer_.world_.wake(consumer_);
}

void Consumer::Jobs::run(bool goes_on) {
  if (!goes_on) loaded_.clear();
  settle();
  if (sending_) return;
  if (receiver_)
    adopt_given_up();
  else if (!dying_.empty())
    release_dying();
  if (dying_.empty()) return refusal_.clear();
  const int64_t now = consumer_.world_.now_ns();
  if (retry_ns_ <= now) {
    wants_sync_ = true;
    retry_ns_ = now + kLettersRetryNs;
  }
  consumer_.plan(retry_ns_);
}

LetterOrderRef Consumer::Jobs::order_of(std::vector<Death> deaths) const {
  auto order = std::make_shared<LetterOrder>(LetterOrder{receiver_, consumer_.setup_});
  for (Death& death : deaths) {
    const uint64_t old_letter = replays_.letter_of(death.seq);
    order->items.push_back({std::move(death), old_letter});
  }
  return order;
}

void Consumer::Jobs::saved(const Result<store::Ticket>& ticket) {
  wants_sync_ = false;
  if (!ticket) {
    refusal_ = ticket.error().text;
    return;
  }
  sending_ = order_of(dying_.first(kLettersAtOnce));
  consumer_.world_.send_letters(consumer_, ticket.value(), sending_);
}

void Consumer::Jobs::finished(const LetterOrder& order) {
  const int64_t now = consumer_.world_.now_ns();
  sending_ = nullptr;
  refusal_ = order.refusal;
  retry_ns_ = refusal_.empty() ? 0 : now + kLettersRetryNs;
  for (const LetterOrder::Item& item : order.items) {
    const Death& death = item.death;
    const bool is_lettered = item.fate == LetterOrder::Fate::lettered;
    if (is_lettered) {
      ++(death.reason == Death::Reason::terminated ? terminated_letters_ : max_deliver_letters_);
      letter_ns_ = now;
    }
    const Death* const same = dying_.find(death.seq);
    if (item.fate == LetterOrder::Fate::open || same == nullptr || same->number != death.number)
      continue;
    if (is_lettered && item.old_letter != 0)
      dying_.add({.seq = death.seq, .reason = Death::Reason::acknowledged}, now);
    else
      finish(death.seq);
  }
  settle();
  consumer_.world_.wake(consumer_);
}

std::string Consumer::Jobs::encode() const {
  std::string records;
  dying_.encode(records);
  replays_.encode(records);
  if (keys_) keys_->encode(records);
  return records;
}

std::string Consumer::Jobs::take_changes() {
  settle();
  std::string records;
  dying_.take_changes(records);
  replays_.take_changes(records);
  if (keys_) keys_->take_changes(records);
  return records;
}

size_t Consumer::Jobs::memory_bytes() const {
  return sizeof(Jobs) + dying_.memory_bytes() + Replays::kBytesOfEach * replays_.all().size() +
         (keys_ ? keys_->memory_bytes() : 0) + (loaded_.empty() ? 0 : loaded_bytes_);
}

void Consumer::Jobs::describe(JobFigures& figures) const {
  if (receiver_) figures.receiver = receiver_->name();
  figures.dying = dying_.size() - dying_.deletions();
  figures.replaying = replays_.all().size();
  figures.refusal = refusal_;
  figures.max_deliver_letters = max_deliver_letters_;
  figures.terminated_letters = terminated_letters_;
  figures.letter_ns = letter_ns_;
  if (keys_) keys_->describe(figures);
}

}  // namespace pipit::js
