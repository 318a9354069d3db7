#include "jetstream/stream/atomic_batches.h"

#include <algorithm>
#include <utility>

#include "jetstream/config/memory_sizes.h"
#include "jetstream/formats/message_size.h"
#include "jetstream/formats/required_level.h"
#include "protocol/header_edit.h"
#include "protocol/to_size.h"

namespace pipit::js {
namespace {

using Header = PublishHeader;

constexpr std::string_view kEndOfBatch = "eob";

AtomicBatches::Step refusal(ApiError error) {
  AtomicBatches::Step step;
  step.kind = AtomicBatches::Step::Kind::refused;
  step.error = std::move(error);
  return step;
}

ApiError too_large(uint64_t most) {
  return api_error(JsErr::atomic_too_large, std::to_string(most));
}

// Beside its texts.
constexpr uint64_t kMessageCost = sizeof(AtomicBatches::Message);
constexpr uint64_t kSmallBatches = uint64_t{32} << 10;  // of one stream together

}  // namespace

AtomicBatches::AtomicBatches(BatchRoom& room, OpenBatches& server,
                             std::shared_ptr<MemoryOwner> owner, const PeerTime& time)
    : room_(room),
      server_(server),
      time_(time),
      charge_(std::move(owner), MemoryKind::attributed, 4096) {}

void AtomicBatches::erase(Batches::iterator batch) {
  charge_.remove(to_size(batch->second.bytes));
  room_.bytes -= batch->second.bytes;
  server_.remove();
  batches_.erase(batch);
}

AtomicBatches::Step AtomicBatches::drop(Batches::iterator batch, ApiError error,
                                        std::string_view reason) {
  erase(batch);
  Step step = refusal(std::move(error));
  step.abandoned = reason;
  return step;
}

AtomicBatches::Step AtomicBatches::take(const StreamConfig& config, std::string_view subject,
                                        std::string_view headers, std::string_view payload,
                                        const PublishHeaders& asks, int64_t now_ns,
                                        std::shared_ptr<PublishReport> report) {
  if (config.sealed) return refusal(api_error(JsErr::sealed));
  if (exceeds_max_msg_size(headers, payload, config.max_msg_size))
    return refusal(api_error(JsErr::message_too_large));
  if (!config.allow_atomic) return refusal(api_error(JsErr::atomic_disabled));
  const std::string_view id = asks[Header::batch_id];
  if (id.size() > kIdBytesMax) return refusal(api_error(JsErr::atomic_invalid_id));
  const std::optional<uint64_t> seq = asks.number(Header::batch_sequence);
  if (!seq) return refusal(api_error(JsErr::atomic_missing_seq));
  const std::string_view commit = asks[Header::batch_commit];
  const bool at_end = commit == kEndOfBatch;
  // What only marks the end is none of the batch's messages.
  const uint64_t size = *seq - (at_end && *seq > 0 ? 1 : 0);
  const uint64_t most = server_.messages_max();

  auto found = batches_.find(id);
  if (found == batches_.end()) {
    if (*seq != 1)
      return refusal(size > most ? too_large(most) : api_error(JsErr::atomic_incomplete));
    if (!server_.add(batches_.size(), kOpenMax)) return refusal(api_error(JsErr::atomic_too_many));
    found = batches_.emplace(id, Batch()).first;
    found->second.wait = {now_ns, server_.idle_ns()};
  }
  Batch& batch = found->second;
  if (asks.has(Header::batch_commit) && !at_end && commit != "1")
    return drop(found, api_error(JsErr::atomic_invalid_commit));
  const std::string_view level = asks[Header::required_api_level];
  if (requires_higher_level(headers))
    return drop(found, api_error(JsErr::required_api_level), kBatchUnsupported);
  if (time_.is_over(batch.wait, now_ns) || ++batch.count != *seq || (*seq == 1 && at_end))
    return drop(found, api_error(JsErr::atomic_incomplete), kBatchIncomplete);
  batch.wait = {now_ns, server_.idle_ns()};
  if (size > most) return drop(found, too_large(most), kBatchLarge);

  if (!at_end) {
    Message message{std::string(subject), std::string(headers), std::string(payload),
                    std::move(report)};
    if (!level.empty()) proto::remove_header(message.headers, "Nats-Required-Api-Level");
    const uint64_t bytes = kMessageCost + subject.size() + message.headers.size() + payload.size();
    if (bytes > room_.bytes_max - std::min(room_.bytes, room_.bytes_max))
      return drop(found, api_error(JsErr::atomic_too_many), kBatchLarge);
    // The store copies the batch into a buffer that doubles. A small one is in transit, so a full stream can roll over.
    const uint64_t needed = 2 * (charge_.bytes() + bytes);
    if (needed > kSmallBatches && !charge_.owner()->may_grow(needed))
      return drop(found, insufficient_memory(charge_.owner()->refuse(needed)), kBatchLarge);
    charge_.add(to_size(bytes));
    room_.bytes += bytes;
    batch.bytes += bytes;
    batch.messages.push_back(std::move(message));
  }
  Step step;
  if (commit.empty()) return step;
  step.kind = Step::Kind::commit;
  step.messages = std::move(batch.messages);
  erase(found);
  // The last message says that it is.
  if (at_end) proto::append_header(step.messages.back().headers, "Nats-Batch-Commit", "1");
  return step;
}

int64_t AtomicBatches::next_ns() const {
  int64_t next_ns = 0;
  for (const auto& [id, batch] : batches_)
    if (const int64_t at_ns = time_.deadline_ns(batch.wait); next_ns == 0 || at_ns < next_ns)
      next_ns = at_ns;
  return next_ns;
}

std::vector<AtomicBatches::Abandoned> AtomicBatches::run_out(int64_t now_ns) {
  std::vector<Abandoned> gone;
  for (auto batch = batches_.begin(); batch != batches_.end();) {
    const auto next = std::next(batch);
    if (time_.is_over(batch->second.wait, now_ns)) {
      gone.push_back({batch->first, kBatchTimeout});
      erase(batch);
    }
    batch = next;
  }
  return gone;
}

void AtomicBatches::clear() {
  while (!batches_.empty()) erase(batches_.begin());
}

}  // namespace pipit::js
