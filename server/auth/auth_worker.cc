#include "server/auth/auth_worker.h"

#include <algorithm>
#include <iterator>
#include <thread>
#include <utility>

#include "protocol/sha256.h"
#include "server/crypto/identity.h"

namespace pipit {
namespace {

constexpr size_t kMaxAccepted = 100'000, kMaxDenied = 10'000;

size_t fingerprint_of_hash(const Secret& secret) {
  return std::hash<std::string>()(secret.token.empty() ? secret.password : secret.token);
}

}  // namespace

AuthWorker::AuthWorker(size_t threads)
    : pool_(threads != 0 ? threads : std::max(std::thread::hardware_concurrency(), 1U),
            net::WorkerPool::kBelowEventLoops) {
  fill_random(salt_.data(), salt_.size());
}

// Covers only the credentials that `secret` checks, so that a user name beside a token makes no difference.
std::string AuthWorker::digest(const Secret& secret, const Credentials& given) const {
  const bool by_token = !secret.token.empty();
  std::string text(salt_.data(), salt_.size());
  for (const std::string* part :
       {&secret.user, &secret.password, &secret.token, by_token ? &given.token : &given.user,
        by_token ? &given.token : &given.password})
    text.append(std::to_string(part->size())).append(":").append(*part);
  return proto::sha256_hex(text);
}

const std::string* AuthWorker::accepted_key(const Secret& secret) const {
  const auto found = accepted_.find(secret.user);
  const bool is_known =
      found != accepted_.end() && found->second.secret == fingerprint_of_hash(secret);
  return is_known ? &found->second.key : nullptr;
}

void AuthWorker::remember(const Secret& secret, const std::string& key, bool accepted) {
  if (!accepted) {
    if (denied_.size() >= kMaxDenied) denied_.clear();
    denied_.insert(key);
    return;
  }
  if (accepted_.size() >= kMaxAccepted) accepted_.clear();  // names of earlier configurations
  accepted_[secret.user] = {fingerprint_of_hash(secret), key};
}

std::optional<bool> AuthWorker::equals_accepted(const Secret& secret, const Credentials& given) {
  std::unique_lock lock(mutex_);
  const std::string* const known = accepted_key(secret);
  if (known == nullptr) return std::nullopt;
  const std::string key = *known;
  lock.unlock();
  return equal_constant_time(key, digest(secret, given));
}

void AuthWorker::post(const Secret& secret, const Credentials& given, const std::string& source,
                      Asker asker) {
  const std::string key = digest(secret, given);
  std::unique_lock lock(mutex_);
  if (stopping_) return;
  const auto [found, fresh] = jobs_.try_emplace(key);
  Job& job = found->second;
  if (fresh) {
    job.secret = secret;
    job.given = given;
  }
  job.askers.push_back(std::move(asker));
  if (job.runs || !job.sources.insert(source).second) return;
  if (!pool_.try_post([this] { run_next_job(); })) {
    // Without any thread, no other check can be waiting.
    const Asker only = std::move(job.askers.front());
    jobs_.erase(found);
    lock.unlock();
    return only.done(AuthVerdict::late);
  }
  std::deque<std::string>& queue = by_source_[source];
  if (queue.empty()) turns_.push_back(source);
  queue.push_back(key);
}

std::shared_ptr<const Credentials> AuthWorker::shared(const Credentials& given) {
  const std::lock_guard lock(mutex_);
  if (shared_.size() >= max_shared_) {
    std::erase_if(shared_, [](const auto& one) { return one.second.expired(); });
    max_shared_ = std::max<size_t>(shared_.size() * 2, 1024);
  }
  std::weak_ptr<const Credentials>& known = shared_[given.user];
  std::shared_ptr<const Credentials> kept = known.lock();
  if (kept == nullptr || *kept != given) known = kept = std::make_shared<const Credentials>(given);
  return kept;
}

void AuthWorker::stop() {
  std::unordered_map<std::string, Job> dropped;  // what they hold is destroyed without the lock
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    dropped.swap(jobs_);
  }
  pool_.stop();
}

// Takes the first job of the source whose turn it is.
std::string AuthWorker::next_job() {
  std::string source = std::move(turns_.front());
  turns_.pop_front();
  const auto queue = by_source_.find(source);
  std::string key = std::move(queue->second.front());
  queue->second.pop_front();
  if (queue->second.empty())
    by_source_.erase(queue);
  else
    turns_.push_back(std::move(source));
  return key;
}

void AuthWorker::run_next_job() {
  std::unique_lock lock(mutex_);
  if (stopping_) return;
  const std::string key = next_job();
  const auto found = jobs_.find(key);
  if (found == jobs_.end() || found->second.runs) return;  // it was in another queue, too
  Job& job = found->second;  // stays in its place until it is erased here, or by stop()
  const std::string* const known = accepted_key(job.secret);
  bool accepted = known != nullptr && equal_constant_time(*known, key);
  std::vector<Asker> late;
  if (!accepted && !denied_.contains(key)) {
    std::erase_if(job.askers, [](const Asker& one) { return one.over != nullptr && one.over(); });
    const auto in_time = std::partition(
        job.askers.begin(), job.askers.end(), [now = Clock::now()](const Asker& one) {
          return one.deadline < now || (one.is_blocked != nullptr && one.is_blocked());
        });
    late.assign(std::make_move_iterator(job.askers.begin()), std::make_move_iterator(in_time));
    job.askers.erase(job.askers.begin(), in_time);
    if (!job.askers.empty()) {
      job.runs = true;
      const Secret secret = job.secret;
      const Credentials given = job.given;
      lock.unlock();
      accepted = credentials_match(secret, given);
      lock.lock();
      if (stopping_) return;
      remember(secret, key, accepted);
    }
  }
  const std::vector<Asker> askers = std::move(job.askers);
  jobs_.erase(key);
  lock.unlock();
  for (const Asker& one : late) one.done(AuthVerdict::late);
  for (const Asker& one : askers) one.done(accepted ? AuthVerdict::accepted : AuthVerdict::denied);
}

}  // namespace pipit
