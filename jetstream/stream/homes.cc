#include "jetstream/stream/homes.h"

#include <optional>
#include <string>
#include <utility>

#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/stream.h"

namespace pipit::js {

size_t Homes::of(std::string_view name) const {
  uint32_t hash = 2166136261u;  // FNV-1a
  for (const char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 16777619u;
  return hash % count();
}

Homes::Each& Homes::use(size_t home) const {
  const std::lock_guard lock(mutex_);
  const auto [at, is_new] = homes_.try_emplace(home);
  Each& each = at->second;
  if (!is_new) return each;
  each = {&make_shard_(home), reactors_.make_home(home)};
  // Posted under the lock, so that no other task of this account comes first.
  each.home.post([gate = gate_, &each] {
    if (gate->opens) each.open_once();
  });
  return each;
}

Shard* Homes::find(size_t home) const {
  const std::lock_guard lock(mutex_);
  const auto found = homes_.find(home);
  return found == homes_.end() ? nullptr : found->second.shard;
}

std::vector<Shard*> Homes::used_shards() const {
  const std::lock_guard lock(mutex_);
  std::vector<Shard*> shards;
  shards.reserve(homes_.size());
  for (const auto& [home, each] : homes_) shards.push_back(each.shard);
  return shards;
}

// A reactor shows its messages to the others at the end of a turn. A task that is posted to it may still run in that
// turn; one that this task posts runs in the next.
void Homes::post_behind(size_t home, std::function<void()> fn, std::function<void()> otherwise,
                        size_t from) const {
  const auto posting = [this, &otherwise](size_t to, std::function<void()> task) {
    return [this, to, task = std::move(task), otherwise]() mutable {
      if (!post(to, std::move(task))) otherwise();
    };
  };
  if (home != from) fn = posting(from, posting(home, std::move(fn)));
  posting(from, std::move(fn))();
}

Result<void> Homes::run_task(size_t home, const std::function<void(Shard&)>& task) {
  Each& each = use(home);
  if (!running_) {
    each.open_once();
    task(*each.shard);
    return {};
  }
  struct Call {                             // guarded by the gate's mutex
    std::optional<std::thread::id> runner;  // set when the task begins
    bool is_over = false;
  };
  const auto call = std::make_shared<Call>();
  const bool is_posted = each.home.post([gate = gate_, call, shard = each.shard, &task] {
    std::unique_lock lock(gate->mutex);
    if (!gate->stopped && shard->host() != nullptr) {
      call->runner = std::this_thread::get_id();
      lock.unlock();
      task(*shard);
      lock.lock();
    }
    call->is_over = true;
    gate->changed.notify_all();
  });
  std::unique_lock lock(gate_->mutex);
  // A log callback that calls exit() destroys a global server from inside the task, which then never continues.
  gate_->changed.wait(lock, [&] {
    return !is_posted || call->is_over ||
           (gate_->stopped && (!call->runner || call->runner == gate_->stopped_by));
  });
  if (call->is_over && call->runner) return {};
  return Error{Errc::closed, 0, "JetStream",
               "the server is shutting down, or the account has lost JetStream"};
}

void Homes::catch_up(std::string_view name) {
  const size_t home = of(name);
  if (!running_ || (home == 0 && !shard(home).defers())) return;
  wait(home, Behind::yes, [name = std::string(name)](Shard& shard, const Done& done) {
    if (Stream* const stream = shard.find(name))
      stream->do_behind(done);
    else
      done();
  });
}

void Homes::catch_up_with_acks(const StreamSetup& stream) {
  catch_up(stream.name());
  if (!running_ || stream.config.retention == Retention::limits || stream.consumers->count() == 0)
    return;
  wait(of(stream.name()), Behind::no, [name = stream.name()](Shard& shard, const Done& done) {
    if (Stream* const there = shard.find(name))
      there->consumers().after_clean_up(done);
    else
      done();
  });
}

void Homes::await_backfill(std::string_view name) {
  if (!running_) return;
  wait(of(name), Behind::no, [name = std::string(name)](Shard& shard, const Done& done) {
    const auto tend = [&shard, name] {
      if (Stream* const stream = shard.find(name))
        shard.tend_at(*stream, stream->tend(shard.clock().now()));
    };
    tend();
    // The reader keeps the order of its readings, so the piece arrives first.
    shard.reader().read(shard.home(), [tend, done] {
      return [tend, done] {
        tend();
        done();
      };
    });
  });
}

void Homes::catch_up() {
  // What the first reactor has shown to one, it has shown to all.
  Behind behind = Behind::yes;
  for (const Shard* const used : used_shards())
    if (running_ && used->home() != 0)
      wait(used->home(), std::exchange(behind, Behind::no),
           [](Shard&, const Done& done) { done(); });
}

void Homes::wait(size_t home, Behind behind, std::function<void(Shard&, Done)> fn) {
  Shard* const shard = use(home).shard;
  const auto done = std::make_shared<bool>(false);
  const Done tell = [gate = gate_, done] {
    const std::lock_guard lock(gate->mutex);
    *done = true;
    gate->changed.notify_all();
  };
  auto task = [shard, fn = std::move(fn), tell] { fn(*shard, tell); };
  if (behind == Behind::yes)
    post_behind(home, std::move(task), tell);
  else if (!post(home, std::move(task)))
    return;
  std::unique_lock lock(gate_->mutex);
  gate_->changed.wait(lock, [&] { return *done || gate_->stopped; });
}

void Homes::stop() {
  open_no_more();
  const std::lock_guard lock(gate_->mutex);
  gate_->stopped = true;
  gate_->stopped_by = std::this_thread::get_id();
  gate_->changed.notify_all();
}

}  // namespace pipit::js
