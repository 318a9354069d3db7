#include "server/client/js_api/ordered_reader.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/client/js_api/stream_records.h"
#include "server/crypto/identity.h"

namespace pipit {
namespace {

constexpr const char* kOrderedReader = "OrderedReader";

void read_rest(const std::shared_ptr<OrderedReader>& reader, const JsApiClient::Done& done) {
  constexpr int64_t kAll = 1'000'000'000;
  reader->read(kAll, std::nullopt, [=](const Result<void>& result) {
    if (result.ok() && !reader->is_at_end()) return read_rest(reader, done);
    reader->close();
    done(result);
  });
}

}  // namespace

OrderedReader::OrderedReader(JsApiClient& api, StreamRead what, TakeMessage take)
    : api_(api), what_(std::move(what)), take_(std::move(take)), next_seq_(what_.first_seq) {}

void OrderedReader::read(int64_t most, std::optional<uint64_t> last_seq, JsApiClient::Done done) {
  if (last_seq) last_seq_ = std::max(*last_seq, last_seq_.value_or(0));
  if (is_at_end()) rereads_ = 0;
  if (!consumer_.empty() && pending_ == 0 && reread_seq_ != 0) {
    close();
    next_seq_ = std::exchange(reread_seq_, 0);
    ++rereads_;
  }
  consumer_.empty() ? open(most, std::move(done)) : pull(most, std::move(done));
}

void OrderedReader::close() {
  if (consumer_.empty()) return;
  // Skipped messages still count as pending, so only a count that reaches 0 proves that the gaps were empty.
  if (reread_seq_ == 0 && rereads_ < what_.max_rereads) reread_seq_ = gap_seq_;
  const auto request = js::api::delete_consumer(what_.stream, std::exchange(consumer_, {}));
  api_.ask(request.subject(what_.api_prefix), {}, {}, api_.timeout_ns(), [](const auto*) {});
}

void OrderedReader::open(int64_t most, JsApiClient::Done done) {
  ConsumerConfig config;
  config.name = consumer_ = "read_" + make_unique_id().substr(0, 22);
  config.durable = false;
  config.ack = AckPolicy::none;
  config.deliver = next_seq_ != 0          ? DeliverFrom::sequence
                   : what_.last_of_subject ? DeliverFrom::last_per_subject
                                           : DeliverFrom::all;
  config.start_seq = next_seq_;
  if (!what_.filter.empty()) config.filter_subjects = {what_.filter};
  config.headers_only = what_.headers_only;
  // Two round trips may lie between two pulls, and the link's backlog may grow.
  const auto latency =
      std::chrono::floor<std::chrono::seconds>(std::chrono::nanoseconds(api_.link_latency_ns()));
  config.inactive_threshold = std::chrono::seconds(what_.wait_ns > 0 ? 20 : 60) + 4 * latency;
  config.more = R"("mem_storage":true,"num_replicas":1)";
  deliveries_ = gap_seq_ = 0;
  has_lost_ = false;
  follows_jump_ = std::exchange(has_jumped_, false);
  older_seq_ = last_seq_.value_or(UINT64_MAX);
  const js::api::Request request = js::api::create_consumer(
      {.stream = what_.stream, .name = consumer_, .config = write_consumer_config(config)});
  auto opened = [this, weak = weak_from_this(), most,
                 done = std::move(done)](const Result<std::string>& answer) {
    if (weak.expired()) return;
    const Result<ConsumerInfo> info =
        answer.ok() ? read_consumer_info(*answer, kOrderedReader) : answer.error();
    if (!info.ok()) return fail(info.error(), done);
    pending_ = info->pending;
    pending_ == 0 ? done({}) : pull(most, done);
  };
  // A leaf link can lose requests, whereas the local server only waits for its disk.
  const int64_t timeout_ns =
      what_.api_prefix == js::api::kPrefix ? api_.patience_ns() : api_.timeout_ns();
  api_.ask_for_body(request.subject(what_.api_prefix), {}, request.body, timeout_ns,
                    std::move(opened));
}

// Pulls set no max_bytes, because that can make nats-server skip a message.
void OrderedReader::pull(int64_t most, JsApiClient::Done done) {
  const auto weak = weak_from_this();
  api_.pull({what_.stream, consumer_, most, api_.timeout_ns(),
             [this, weak](const auto& message) { return !weak.expired() && on_message(message); },
             [this, weak, done = std::move(done)](const Result<bool>& is_drained) {
               if (!weak.expired()) on_pulled(is_drained, done);
             },
             what_.api_prefix, what_.wait_ns});
}

bool OrderedReader::on_message(const JsApiClient::Answer& message) {
  const js::AckPlace place = message.place();
  const uint64_t expected_seq = std::max<uint64_t>(next_seq_, 1);
  const bool is_gap = place.stream_seq > expected_seq;
  if (last_seq_) last_seq_ = std::max(*last_seq_, place.stream_seq);
  has_lost_ = place.consumer_seq != ++deliveries_ || place.stream_seq < expected_seq;
  // A second consumer that begins after the gap confirms it. Else a subject that is replaced quickly would stop the reader.
  has_jumped_ = is_gap && place.stream_seq > older_seq_ && !(follows_jump_ && deliveries_ == 1);
  if (has_lost_ || has_jumped_) return false;
  if (is_gap && gap_seq_ == 0) gap_seq_ = expected_seq;
  if (place.pending == 0) gap_seq_ = 0;
  next_seq_ = place.stream_seq + 1;
  pending_ = place.pending;
  take_(message);
  return pending_ > 0 || what_.wait_ns > 0;
}

void OrderedReader::on_pulled(const Result<bool>& is_drained, const JsApiClient::Done& done) {
  if (!is_drained.ok()) return fail(is_drained.error(), done);
  if (*is_drained && !last_seq_) pending_ = 0;
  // The last messages were deleted, skipped or lost in transit. A new consumer finds out which.
  const bool is_short =
      *is_drained && (pending_ > 0 || (last_seq_ > older_seq_ && last_seq_ >= next_seq_));
  if (has_lost_ || (is_short && pending_ > 0 && deliveries_ == 0))
    return fail({Errc::io, 0, kOrderedReader, "messages were lost in transit"}, done);
  if (has_jumped_ || is_short) close();
  done({});
}

void OrderedReader::fail(const Error& error, const JsApiClient::Done& done) {
  close();
  done(error);
}

void read_stream(JsApiClient& api, StreamRead what, TakeMessage take,
                 const JsApiClient::Done& done) {
  read_rest(std::make_shared<OrderedReader>(api, std::move(what), std::move(take)), done);
}

}  // namespace pipit
