#include "jetstream/stream/direct_reader.h"

#include <algorithm>

#include "jetstream/config/memory_sizes.h"

namespace pipit::js {

DirectReader::DirectReader(Homes& homes, std::shared_ptr<const MemoryUse> memory)
    : homes_(homes),
      memory_(std::move(memory)),
      deferred_max_(sizes::kDeferredPublishes.within(memory_->limit, size_t{16} << 20)),
      posted_max_(sizes::kDirectAnswers.within(memory_->limit, SIZE_MAX)) {}

bool DirectReader::push(size_t home, const HostMessage& request, std::unique_ptr<DirectRead> read,
                        size_t weight) {
  if (!admit(request.from, weight)) return false;
  {
    const std::lock_guard lock(mutex_);
    queue_.push_back(std::make_shared<Get>(
        Get{home, std::string(request.reply), std::move(read), weight, request.from}));
  }
  job_.wake();
  return true;
}

bool DirectReader::admit(uint64_t from, size_t weight) {
  const std::lock_guard lock(mutex_);
  const uint64_t weight_max = std::min(uint64_t{8} << 20, room_in_transit(*memory_));
  if (gets_ >= kGetsMax || (weight_ > 0 && weight_ + weight > weight_max)) return false;
  ++gets_;
  ++gets_of_[from];
  weight_ += weight;
  return true;
}

void DirectReader::leave(uint64_t from, size_t weight) {
  const std::lock_guard lock(mutex_);
  uncount(from, weight);
}

void DirectReader::uncount(uint64_t from, size_t weight) {
  if (const auto of = gets_of_.find(from); --of->second == 0) gets_of_.erase(of);
  --gets_;
  weight_ -= weight;
}

bool DirectReader::has_gets() {
  const std::lock_guard lock(mutex_);
  return gets_ > 0;
}

bool DirectReader::has_gets_of(std::span<const uint64_t> clients) {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(clients, [this](uint64_t from) { return gets_of_.contains(from); });
}

void DirectReader::read(size_t home, Reading reading) {
  {
    const std::lock_guard lock(mutex_);
    if (stop_) return;
    readings_.emplace_back(home, std::move(reading));
  }
  job_.wake();
}

void DirectReader::start(WorkerPool& pool) {
  job_.begin(pool);
  {
    const std::lock_guard lock(mutex_);
    if (queue_.empty() && readings_.empty()) return;
  }
  job_.wake();
}

bool DirectReader::turn() {
  std::unique_lock lock(mutex_);
  const Gets gets = std::exchange(queue_, {});
  auto readings = std::exchange(readings_, {});
  if (!unfinished_.empty()) {
    readings.push_back(std::move(unfinished_.front()));
    unfinished_.pop_front();
  }
  lock.unlock();
  read(gets);
  for (auto& [home, reading] : readings) {
    if (stop_) break;
    if (std::function<void()> then = reading()) {
      (void)homes_.post(home, std::move(then));
      continue;
    }
    const std::lock_guard again(mutex_);
    if (!stop_) unfinished_.emplace_back(home, std::move(reading));
  }
  lock.lock();
  const bool goes_on = !unfinished_.empty();
  lock.unlock();
  if (goes_on) job_.wake();
  return !gets.empty() || !readings.empty();
}

void DirectReader::read(const Gets& gets) {
  constexpr size_t kTogether = 256 * 1024;
  Delivery delivery;
  for (auto at = gets.begin(); at != gets.end(); ++at) {
    if (stop_) return;
    if (posted_bytes_ > posted_max_ && postpone(gets, at)) break;
    const auto& get = *at;
    if (get->home != delivery.home) deliver(delivery);
    delivery.home = get->home;
    Delivery::Piece& piece = delivery.pieces.emplace_back();
    piece.get = get;
    piece.more = get->read->read(piece.answers);
    for (const DirectAnswer& answer : piece.answers)
      delivery.bytes += answer.headers.size() + answer.payload.size();
    if (delivery.bytes >= kTogether) deliver(delivery);
  }
  deliver(delivery);
}

// True: reactors are behind with publishing answers, so these gets wait for go_on().
bool DirectReader::postpone(const Gets& gets, Gets::const_iterator from) {
  const std::lock_guard lock(mutex_);
  if (posted_bytes_ <= posted_max_) return false;
  for (auto at = gets.end(); at != from;) queue_.push_front(*--at);
  return true;
}

void DirectReader::deliver(Delivery& delivery) {
  if (delivery.pieces.empty()) return;
  const auto posted = std::make_shared<Delivery>(std::exchange(delivery, {}));
  posted_bytes_ += posted->bytes;
  const bool open = homes_.post(posted->home, [this, posted] {
    if (Host* const host = homes_.shard(posted->home).host())
      for (const Delivery::Piece& piece : posted->pieces)
        for (const DirectAnswer& answer : piece.answers)
          host->publish({piece.get->reply, {}, answer.headers, answer.payload});
    go_on(*posted);
  });
  if (!open) posted_bytes_ -= posted->bytes;
  finish(*posted, !open);
}

// On the reactor.
void DirectReader::go_on(const Delivery& delivery) {
  {
    const std::lock_guard lock(mutex_);
    posted_bytes_ -= delivery.bytes;
    for (const Delivery::Piece& piece : delivery.pieces)
      if (piece.more) queue_.push_back(piece.get);
    if (queue_.empty()) return;
  }
  job_.wake();
}

void DirectReader::finish(const Delivery& delivery, bool all) {
  const std::lock_guard lock(mutex_);
  for (const Delivery::Piece& piece : delivery.pieces) {
    if (!piece.more || all) uncount(piece.get->from, piece.get->weight);
  }
}

void DirectReader::stop() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
    queue_.clear();
    readings_.clear();
    unfinished_.clear();
  }
  job_.end();
}

}  // namespace pipit::js
