#include "jetstream/stream/homes.h"

#include <string>
#include <utility>

#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/stream.h"

namespace pipit::js {

size_t Homes::of(std::string_view name) const {
  uint32_t hash = 2166136261u;  // FNV-1a
  for (const char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 16777619u;
  return hash % homes_.size();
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

bool Homes::run(size_t home, std::function<void(Shard&)> fn) {
  if (!running_) {
    fn(*homes_[home].shard);
    return true;
  }
  return wait(home, Behind::no, [fn = std::move(fn)](Shard& shard, const Done& done) {
    fn(shard);
    done();
  });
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
  for (size_t home = 1; running_ && home < count(); ++home)
    wait(home, home == 1 ? Behind::yes : Behind::no, [](Shard&, const Done& done) { done(); });
}

bool Homes::wait(size_t home, Behind behind, std::function<void(Shard&, Done)> fn) {
  Shard* const shard = homes_[home].shard;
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
    return false;
  std::unique_lock lock(gate_->mutex);
  gate_->changed.wait(lock, [&] { return *done || gate_->stopped; });
  return *done;
}

void Homes::stop() {
  const std::lock_guard lock(gate_->mutex);
  gate_->stopped = true;
  gate_->changed.notify_all();
}

}  // namespace pipit::js
