// This part of Consumer makes its Jobs when they are needed, and passes calls on to them.
#include <memory>
#include <utility>

#include "jetstream/config/job_keys.h"
#include "jetstream/consumer/consumer.h"
#include "jetstream/consumer/jobs.h"

namespace pipit::js {

Consumer::Jobs& Consumer::make_jobs() {
  if (!jobs_) jobs_ = std::make_unique<Jobs>(*this);
  return *jobs_;
}

void Consumer::set_keys() {
  if (const auto tokens = key_tokens_of(config()); tokens || jobs_) make_jobs().set_keys(tokens);
}

// Held jobs are found by the filters and the key, so neither may change under them.
std::string Consumer::check_update(const ConsumerSetup& setup) const {
  if (!jobs_ || jobs_->keys() == nullptr || (state_.pending().empty() && jobs_->is_empty()))
    return {};
  if (key_tokens_of(setup.rules()) == jobs_->keys()->tokens() &&
      setup.filter().patterns() == filter().patterns())
    return {};
  return "metadata " + std::string(kParallelKeysKey) +
         ": neither it nor the filters can be updated while jobs are pending or held";
}

void Consumer::restore_jobs(std::string_view records) {
  if (!records.empty()) make_jobs().restore(records);
}

bool Consumer::set_receiver(SetupRef receiver) {
  if (!receiver && !jobs_) return false;
  const bool has_work = remembers_messages();
  make_jobs().set_receiver(std::move(receiver));
  return has_work;
}

void Consumer::letters_sent(const LetterOrder& order) { jobs_->finished(order); }

void Consumer::abandon_letters() {
  if (jobs_) jobs_->abandon();
}

bool Consumer::replay(ReplayOrder& order) {
  if (!jobs_ || !jobs_->has_receiver()) return false;
  jobs_->replay(order);
  return true;
}

bool Consumer::remembers_messages() const {
  return !state_.pending().empty() || state_.redelivered() > 0 || (jobs_ && !jobs_->is_empty());
}

std::string Consumer::encoded_state() const {
  return jobs_ ? state_.plain(jobs_->first_held()).encode() : state_.encode();
}

std::shared_ptr<const JobFigures> Consumer::job_figures() const {
  if (!(jobs_ && (jobs_->has_receiver() || jobs_->keys() != nullptr)) &&
      nak_delays_of(config()).empty())
    return nullptr;
  const auto figures = std::make_shared<JobFigures>();
  if (jobs_) jobs_->describe(*figures);
  return figures;
}

}  // namespace pipit::js
