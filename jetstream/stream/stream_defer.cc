// Stream: publishes that expect the last sequence of a pattern. Where that takes long to find, another
// thread looks for it, and whatever comes to this stream meanwhile is done afterwards, in its order.
#include <algorithm>
#include <memory>

#include "jetstream/config/memory_sizes.h"
#include "jetstream/setup/pattern_set.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/kept_message.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "protocol/subject.h"

namespace pipit::js {
namespace {

constexpr std::string_view kExpectsPattern = "Nats-Expected-Last-Subject-Sequence-Subject";
// Deferred messages are handled in slices, one a turn.
constexpr size_t kDoneAtOnce = 256;

}  // namespace

std::string_view Stream::expected_pattern(std::string_view headers) {
  if (headers.find(kExpectsPattern) == headers.npos) return {};
  const PublishHeaders asks(headers);
  const std::string_view pattern = asks[PublishHeader::expected_last_subject_seq_subject];
  const bool asked = !asks[PublishHeader::expected_last_subject_seq].empty();
  return asked && proto::has_wildcard(pattern) ? pattern : std::string_view();
}

bool Stream::must_search(const HostMessage& message) {
  const std::string_view pattern = expected_pattern(message.headers);
  if (pattern.empty()) return false;
  // An atomic batch is checked as a whole when its last message arrives.
  if (setup_->config.allow_atomic &&
      !PublishHeaders(message.headers)[PublishHeader::batch_id].empty())
    return false;
  return search_first({std::string(pattern)},
                      [this, kept = KeptMessage(message)] { take(kept.view()); });
}

void Stream::commit_checked(const Publish& last, std::string_view id,
                            std::vector<AtomicBatches::Message> messages) {
  std::vector<std::string> patterns;
  for (const AtomicBatches::Message& message : messages)
    if (const std::string_view pattern = expected_pattern(message.headers); !pattern.empty())
      patterns.emplace_back(pattern);
  if (patterns.empty()) return commit(last, id, messages);
  std::sort(patterns.begin(), patterns.end());
  patterns.erase(std::unique(patterns.begin(), patterns.end()), patterns.end());
  const auto then =
      [this, reply = std::string(last.reply), ts_ns = last.ts_ns, name = std::string(id),
       batch = std::make_shared<const std::vector<AtomicBatches::Message>>(std::move(messages))] {
        Publish publish;
        publish.reply = reply;
        publish.ts_ns = ts_ns;
        commit(publish, name, *batch);
      };
  if (!search_first(std::move(patterns), then)) then();
}

bool Stream::search_first(std::vector<std::string> patterns, std::function<void()> then) {
  std::erase_if(patterns, [this](const std::string& pattern) {
    const auto last = setup_->store->find_last_match_now(setup_->id, filter_of(pattern));
    return last || last.error().code != Errc::timeout;
  });
  if (patterns.empty()) return false;
  searches_ = true;
  shard_.defers(deferred_.empty() ? 1 : 0);
  deferred_.push_front({std::move(then), 0});
  shard_.reader().read(shard_.home(), [this, life = std::weak_ptr<char>(life_), setup = setup_,
                                       patterns = std::move(patterns)] {
    // The store remembers what it finds.
    for (const std::string& pattern : patterns)
      (void)setup->store->find_last_match(setup->id, filter_of(pattern)).ok();
    return [this, life] {
      if (life.expired()) return;
      searches_ = false;
      do_deferred();
    };
  });
  return true;
}

void Stream::defer(const HostMessage& message, std::function<void(const HostMessage&)> take) {
  const Settings& settings = shard_.settings();
  const bool many = deferred_.size() >= static_cast<uint64_t>(settings.max_buffered_msgs) ||
                    deferred_bytes_ >= std::min(static_cast<uint64_t>(settings.max_buffered_bytes),
                                                room_in_transit(*settings.memory));
  if (many && !message.reply.empty() && !setup_->config.no_ack) return too_many(message.reply);
  KeptMessage kept(message);
  const size_t bytes = kept.size() + sizeof(kept);
  if (shard_.reader().defer(bytes)) shard_.host()->hold_back();
  deferred_bytes_ += bytes;
  deferred_.push_back(
      {[kept = std::move(kept), take = std::move(take)] { take(kept.view()); }, bytes});
}

void Stream::do_behind(std::function<void()> task) {
  if (deferred_.empty()) return task();
  deferred_.push_back({std::move(task), 0});
}

void Stream::do_deferred() {
  for (size_t i = 0; i < kDoneAtOnce && !searches_ && !deferred_.empty(); ++i) {
    // It stays in front meanwhile, so that what it brings about waits behind the others.
    const Deferred next = std::move(deferred_.front());
    deferred_.front() = {};
    next.run();
    const auto done = std::find_if(deferred_.begin(), deferred_.end(),
                                   [](const Deferred& each) { return !each.run; });
    if (done == deferred_.end()) return;  // the stream was closed
    deferred_.erase(done);
    deferred_bytes_ -= next.bytes;
    shard_.reader().undefer(next.bytes);
    if (deferred_.empty()) shard_.defers(-1);
  }
  if (!searches_ && !deferred_.empty()) shard_.tend_at(*this, shard_.clock().now());
}

// Gets are answered, and whoever waits for publishes goes on; these are no more for this stream.
void Stream::end_deferred() {
  if (deferred_.empty()) return;
  shard_.defers(-1);
  shard_.reader().undefer(std::exchange(deferred_bytes_, 0));
  closed_ = true;
  for (const Deferred& each : std::exchange(deferred_, {}))
    if (each.run) each.run();
}

}  // namespace pipit::js
