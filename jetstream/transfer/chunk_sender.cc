#include "jetstream/transfer/chunk_sender.h"

#include <algorithm>
#include <utility>

#include "jetstream/stream/shard.h"
#include "server/buffers/budget/limit_sizes.h"

namespace pipit::js {
namespace {

constexpr std::string_view kNoListener = "no interest", kNoAnswer = "no flow response";

Error nobody_listens() { return {Errc::closed, 0, "snapshot", std::string(kNoListener)}; }
Error server_stops() { return {Errc::closed, 0, "snapshot", "the server is shutting down"}; }

size_t size_or(int64_t asked, int64_t usual, int64_t most) {
  constexpr int64_t kLeast = 1024;
  return static_cast<size_t>(std::clamp(asked == 0 ? usual : asked, kLeast, most));
}

}  // namespace

ChunkSender::ChunkSender(Transfers& transfers, const Wish& wish, std::string answers)
    : transfers_(transfers),
      to_(wish.to),
      answers_(std::move(answers)),
      chunk_size_(size_or(wish.chunk_size, 128 << 10, 1 << 20)),
      room_(std::max<size_t>(
          sizes::kBackupWindow.within(transfers.memory().limit,
                                      size_or(wish.window_size, 8 << 20, 32 << 20)) /
              chunk_size_,
          1)) {}

Result<void> ChunkSender::write(std::string_view bytes) {
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, chunk_size_ - chunk_.size());
    chunk_ += part;
    bytes.remove_prefix(part.size());
    if (chunk_.size() < chunk_size_) break;
    if (transfers_.is_cancelled()) return server_stops();
    PIPIT_TRY(wait_for_room());
    ++sent_;
    const std::string reply =
        answers_ + '.' + std::to_string(chunk_.size()) + '.' + std::to_string(sent_);
    publish(reply, {}, std::exchange(chunk_, {}));
  }
  return {};
}

Result<void> ChunkSender::wait_for_listener() {
  constexpr int kRests = 1000;  // 2 s
  // The client's wildcard inbox subscription may also match the chunks' subject.
  for (int rests = 0; rests < kRests; ++rests) {
    const auto heard = is_heard(Listener::literal);
    if (!heard) return heard.error();
    if (heard.value()) return {};
    if (!transfers_.rest()) return server_stops();
  }
  return check_listener();
}

Result<void> ChunkSender::wait_for_room() {
  constexpr std::chrono::milliseconds kLook(250);
  constexpr int kLooks = 20;  // 5 s
  std::unique_lock lock(mutex_);
  for (int looks = 0; !answered_.wait_for(lock, kLook, [this] { return room_ > 0; }); ++looks) {
    if (looks == kLooks) return Error{Errc::timeout, 0, "snapshot", std::string(kNoAnswer)};
    lock.unlock();
    if (!transfers_.rest()) return server_stops();
    PIPIT_TRY(check_listener());
    lock.lock();
  }
  --room_;
  return {};
}

Result<bool> ChunkSender::is_heard(Listener wanted) {
  return transfers_.homes().run(Transfers::kHome, [&](Shard& shard) {
    Host* const host = shard.host();
    return host != nullptr && (wanted == Listener::literal ? host->has_literal_interest(to_, {})
                                                           : host->has_interest(to_));
  });
}

Result<void> ChunkSender::check_listener() {
  const auto heard = is_heard(Listener::any);
  if (!heard) return heard.error();
  return heard.value() ? Result<void>() : nobody_listens();
}

void ChunkSender::publish(std::string reply, std::string headers, std::string payload) {
  Shard& shard = transfers_.homes().shard(Transfers::kHome);
  transfers_.homes().post(Transfers::kHome,
                          [&shard, to = to_, reply = std::move(reply), headers = std::move(headers),
                           payload = std::move(payload)] {
                            if (shard.host() != nullptr)
                              shard.host()->publish({to, reply, headers, payload});
                          });
}

// As on nats-server the status is there only if a full chunk was sent before, or it failed.
void ChunkSender::end(const Result<void>& outcome) {
  std::string status = sent_ > 0 ? "204" : "";
  if (outcome) {
    if (!chunk_.empty()) publish({}, {}, std::exchange(chunk_, {}));
  } else if (outcome.error().text == kNoListener) {
    status = "408 No Interest";
  } else if (outcome.error().text == kNoAnswer) {
    status = "408 No Flow Response";
  } else {
    status = "500 " + outcome.error().text;
  }
  publish({}, status.empty() ? status : "NATS/1.0 " + status + "\r\n\r\n", {});
}

bool ChunkSender::receive(const HostMessage&) {
  const std::lock_guard lock(mutex_);
  ++room_;
  answered_.notify_one();
  return true;
}

}  // namespace pipit::js
