// This part of Consumer creates its Jobs on demand, and forwards calls to them.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "jetstream/config/job_keys.h"
#include "jetstream/consumer/consumer.h"
#include "jetstream/consumer/jobs.h"

namespace pipit::js {

class Consumer::JobsOwner final : public Jobs::Owner {
 public:
  explicit JobsOwner(Consumer& consumer) : consumer_(consumer) {}

  const ConsumerRef& setup() const override { return consumer_.setup_; }
  uint64_t memory_room() const override {
    const auto& owner = consumer_.memory_.owner();
    return owner == nullptr ? UINT64_MAX : owner->room();
  }
  void read_far(Jobs::Read far) override {
    if (consumer_.searching_ || !consumer_.begin_search()) return;
    consumer_.world_.read_far(consumer_, [read = std::move(far),
                                          number = consumer_.searches_](const StreamSetup& stream) {
      return [apply = read(stream), number](Consumer& consumer) {
        if (number == consumer.searches_) consumer.end_search(!apply(*consumer.jobs_));
      };
    });
  }
  void send_letters(store::Ticket ticket, const LetterOrderRef& order) override {
    consumer_.world_.send_letters(consumer_, ticket, order);
  }

 private:
  Consumer& consumer_;
};

Jobs& Consumer::make_jobs() {
  if (!jobs_) jobs_ = std::make_unique<Jobs>(std::make_unique<JobsOwner>(*this), world_, state_);
  return *jobs_;
}

void Consumer::set_keys() {
  const auto tokens = key_tokens_of(config());
  if ((tokens || jobs_) && make_jobs().set_keys(tokens)) forget_search();
}

// Held jobs are found by the filters and the key, so neither may change while jobs are held.
std::string Consumer::check_update(const ConsumerSetup& setup) const {
  if (!jobs_ || jobs_->keys() == nullptr || (unanswered() == 0 && jobs_->undelivered() == 0))
    return {};
  if (key_tokens_of(setup.rules()) == jobs_->keys()->tokens() &&
      setup.filter().patterns() == filter().patterns())
    return {};
  return "metadata " + std::string(kParallelKeysKey) +
         ": neither this key nor the filters can be updated while jobs are pending or held";
}

void Consumer::restore_jobs(std::string_view records, int64_t ahead_ns) {
  if (records.empty()) return;
  make_jobs().restore(records, ahead_ns);
  if (jobs_->held() > 0)
    feed_ = MessageFeed(std::max(jobs_->keys()->passed(), state_.delivered().stream) + 1);
}

bool Consumer::set_receivers(DeadLetterStreams streams) {
  if (!streams.receiver && !jobs_) return false;
  const bool has_work = remembers_messages();
  const bool appears = streams.receiver && !make_jobs().has_receiver();
  if (jobs_->set_receivers(std::move(streams))) forget_search();
  if (!appears) return has_work;
  // Without a dead-letter stream, a job whose last delivery got a NAK is given up only by the next
  // pull request.
  std::vector<uint64_t> queued;
  for (const auto& [seq, pending] : state_.pending())
    if (pending.queued != 0) queued.push_back(seq);
  for (const uint64_t seq : queued)
    if (const auto exceeded = state_.give_up(config(), seq)) note_exceeded(*exceeded);
  return has_work;
}

void Consumer::letters_sent(const LetterOrder& order) {
  if (jobs_->finished(order)) acked_at_ = world_.now();
  world_.wake(*this);
}

void Consumer::abandon_letters() {
  if (jobs_) jobs_->abandon();
}

bool Consumer::replay(ReplayOrder& order) {
  if (!jobs_) return false;
  order.skipped.queued += std::erase_if(order.letters, [this](const ReplayOrder::Letter& each) {
    // A job that has failed again is not delivered, and its old dead letter may occupy the space
    // that the new one needs.
    const auto given_up = state_.next_given_up(each.job);
    if (jobs_->is_dying(each.job) || (given_up && given_up->first == each.job)) return false;
    return !each.subject.empty() &&
           (state_.needs(each.job) || need(each.job, each.subject) == Interest::Need::waiting);
  });
  return jobs_->replay(order);
}

bool Consumer::remembers_messages() const {
  return !state_.pending().empty() || state_.redelivered() > 0 || (jobs_ && !jobs_->is_empty());
}

Consumer::SavedState Consumer::saved_state() const {
  return {jobs_ ? jobs_->plain_state().encode() : state_.encode(), feed_.lasts_through()};
}

std::shared_ptr<const JobFigures> Consumer::job_figures() const {
  if (jobs_) return jobs_->figures();
  return nak_delays_of(config()).empty() ? nullptr : std::make_shared<const JobFigures>();
}

}  // namespace pipit::js
