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
// The hashing threads may occupy all CPUs, and must not delay the reactors.
constexpr int kNiceness = 5;

}  // namespace

AuthWorker::AuthWorker(size_t threads)
    : pool_(threads != 0 ? threads : std::max(std::thread::hardware_concurrency(), 1U), kNiceness) {
  fill_random(salt_.data(), salt_.size());
}

std::string AuthWorker::digest(const Secret& secret, const Credentials& given) const {
  std::string text(salt_.data(), salt_.size());
  for (const std::string* part :
       {&secret.user, &secret.password, &secret.token, &given.user, &given.password, &given.token})
    text.append(std::to_string(part->size())).append(":").append(*part);
  return proto::sha256_hex(text);
}

bool AuthWorker::is_accepted(const std::string& user, const std::string& key) const {
  const auto found = accepted_.find(user);
  return found != accepted_.end() && equal_constant_time(found->second, key);
}

void AuthWorker::remember(const std::string& user, const std::string& key, bool accepted) {
  if (!accepted) {
    if (denied_.size() >= kMaxDenied) denied_.clear();
    denied_.insert(key);
    return;
  }
  if (accepted_.size() >= kMaxAccepted) accepted_.clear();  // names of earlier configurations
  accepted_[user] = key;
}

bool AuthWorker::accepted_before(const Secret& secret, const Credentials& given) {
  {
    const std::lock_guard lock(mutex_);
    if (!accepted_.contains(secret.user)) return false;
  }
  const std::string key = digest(secret, given);
  const std::lock_guard lock(mutex_);
  return is_accepted(secret.user, key);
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
  bool accepted = is_accepted(job.secret.user, key);
  std::vector<Asker> late;
  if (!accepted && !denied_.contains(key)) {
    std::erase_if(job.askers, [](const Asker& one) { return one.over != nullptr && one.over(); });
    const auto in_time =
        std::partition(job.askers.begin(), job.askers.end(),
                       [now = Clock::now()](const Asker& one) { return one.deadline < now; });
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
      remember(secret.user, key, accepted);
    }
  }
  const std::vector<Asker> askers = std::move(job.askers);
  jobs_.erase(key);
  lock.unlock();
  for (const Asker& one : late) one.done(AuthVerdict::late);
  for (const Asker& one : askers) one.done(accepted ? AuthVerdict::accepted : AuthVerdict::denied);
}

}  // namespace pipit
