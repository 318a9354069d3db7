// An object download: follows links, and reads the chunks in order.
//
// It has two ways to the chunks, and changes to the other one where one is denied or stalls. Both go on after last_seq_.
// - Each chunk is requested by itself, while the one before is written. A slow sink then holds two chunks at most, and the
//   server keeps no consumer for it. But each chunk takes a round trip.
// - From a distant store an ordered consumption delivers them, as for the official clients. It pauses while the chunks of one
//   pull request wait for the sink.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "protocol/jetstream/api_requests.h"
#include "server/client/consumption.h"
#include "server/client/jetstream_calls.h"
#include "server/client/js_api/stream_records.h"
#include "server/client/object_store/transfer.h"

namespace pipit {
namespace {

constexpr int kMaxObjectLinks = 8;
// With the default timeout, enough for a cluster to elect a leader.
constexpr int kMaxChunkTimeouts = 3;
// A consumer takes two round trips until its first chunk.
constexpr uint64_t kMaxSingleChunks = 2;

class ObjectDownload final : public Transfer {
 public:
  explicit ObjectDownload(Order order) : Transfer(std::move(order)) {}

 private:
  void described(Result<StoredDescription> found) override {
    if (!found.ok()) return finish(found.take_error());
    auto object = std::move(found).value().object(where_);
    if (lacks_chunk_) return finish(why_chunk_is_missing(object));
    if (!object.ok()) {
      Error error = object.take_error();
      if (links_ > 0) error.text += " (the target of a link)";
      return finish(std::move(error));
    }
    info_ = std::move(object).value();
    if (!info_.link_store.empty()) return follow_link();
    if (info_.size > content_->max_size)
      return finish(Error{Errc::exhausted, 0, where_,
                          "the object is too large for a string: read it to a file or a sink"});
    if (info_.chunks > 0 && info_.id.empty()) return finish(damaged_object("it has no valid id"));
    content_->size = info_.size;
    content_->digest = info_.digest;
    if (info_.chunks == 0) waiting_.emplace_back();
    // Such a request was denied before, and would be again.
    const bool is_denied = is_avoided(store_->js, js::api::direct_get(layout_.stream, {}));
    if (is_distant_ && info_.chunks > (is_denied ? 0 : kMaxSingleChunks)) return read_by_consumer();
    proceed();
  }

  Error why_chunk_is_missing(const Result<ObjectInfo>& now) const {
    if (!now.ok() && now.error().code == Errc::not_found)
      return {Errc::not_found, 0, where_, "the object was deleted while it was read"};
    if (!now.ok() || now.value().id != info_.id)
      return {Errc::conflict, 0, where_, "the object was replaced while it was read"};
    return damaged_object("a chunk is missing");
  }

  // -- Links

  void follow_link() {
    if (info_.link_name.empty())
      return finish(Error{Errc::invalid_argument, 0, where_,
                          "this is a link to the whole store " + info_.link_store});
    if (++links_ > kMaxObjectLinks)
      return finish(Error{Errc::exhausted, 0, where_, "the chain of object links is too long"});
    name_ = info_.link_name;
    if (info_.link_store == layout_.store) return describe();
    open_linked_store();
  }

  void open_linked_store() {
    auto asked =
        request(&ObjectDownload::store_opened, [this](auto timeout, auto then) -> Result<void> {
          const std::string stream = stream_of_store(info_.link_store);
          PIPIT_TRY(check_name("stream", stream, where_));
          return ask<StreamInfo>(store_->js, js::api::stream_info(stream), timeout,
                                 read_stream_info, std::move(then), where_);
        });
    if (!asked.ok()) store_opened(asked.take_error());
  }

  void store_opened(Result<StreamInfo> stream) {
    if (stream.ok()) {
      layout_ = StoreLayout(stream.value().config);
      return describe();
    }
    Error error = stream.take_error();
    if (retries(error, callback(&ObjectDownload::open_linked_store))) return;
    error.text += " (the store that a link names)";
    finish(std::move(error));
  }

  // -- The chunks

  void proceed() {
    if (!waiting_.empty() && !is_running() && !is_finished()) {
      content_->chunk = std::move(waiting_.front());
      waiting_.pop_front();
      waiting_bytes_ -= content_->chunk.size();
      content_->at_end = waiting_.empty() && received_ == info_.chunks;
      run(&Content::write_chunk);
    }
    if (is_finished() || received_ == info_.chunks) return reader_.close();
    if (reader_) return await_delivery();
    if (waiting_.empty() && !requested_) request_chunk();
  }

  void take(uint64_t seq, std::string payload) {
    advanced();
    timeouts_ = 0;
    ++received_;
    store_->link.transfers.chunk_bytes += payload.size();
    last_seq_ = seq;
    waiting_bytes_ += payload.size();
    waiting_.push_back(std::move(payload));
    proceed();
  }

  // Whether to ask again after a timeout. The time in which the client reconnects does not count.
  bool outlasts_timeout() {
    return is_distant_ && check_wanted().ok() &&
           (!store_->link.is_connected() || ++timeouts_ < kMaxChunkTimeouts);
  }

  void request_chunk() {
    if (is_finished()) return;
    requested_ = true;
    auto asked = request(&ObjectDownload::chunk_received, [this](auto timeout, auto then) {
      return read_from_stream(
          store_->js, layout_.stream,
          {.seq = last_seq_ + 1, .next_by_subject = layout_.chunk_subject(info_.id)},
          layout_.allow_direct ? FirstGet::direct : FirstGet::api, timeout, std::move(then),
          where_);
    });
    if (!asked.ok()) chunk_received(asked.take_error());
  }

  void chunk_received(Result<StoredMessage> chunk) {
    if (is_finished()) return;
    if (chunk.ok()) {
      requested_ = false;
      return take(chunk->seq, std::move(chunk->payload));
    }
    const Error& error = chunk.error();
    const auto again = callback(&ObjectDownload::request_chunk);
    if (retries(error, again)) return;
    if (error.code == Errc::timeout && outlasts_timeout()) return request_chunk();
    const bool may_pass =
        error.code == Errc::no_responders || error.code == Errc::not_built || is_temporary(error);
    if (is_distant_ && may_pass && retries_after(kLeaderPause, again)) return;
    const bool is_denied = error.code == Errc::denied;
    if (is_denied && !reader_end_) return read_by_consumer();
    const Error& cause = is_denied ? *reader_end_ : error;
    lacks_chunk_ = cause.api_error == kNoMessageFound;
    lacks_chunk_ ? describe() : finish(cause);
  }

  // -- The chunks by a consumer

  void read_by_consumer() {
    requested_ = false;
    const std::weak_ptr weak = std::static_pointer_cast<ObjectDownload>(shared_from_this());
    Consumption::Order order{store_->js, layout_.stream};
    order.ordered = {.filter_subjects = {layout_.chunk_subject(info_.id)},
                     .deliver = DeliverFrom::sequence,
                     .start_seq = last_seq_ + 1};
    order.of_call = true;
    order.on_subscribed = [this](const auto& state) { reader_state_ = state; };
    order.on_message = [weak](const MessageView& chunk) {
      if (const auto self = weak.lock()) self->delivered(chunk);
    };
    order.on_end = [weak](const Error& why) {
      if (const auto self = weak.lock()) self->reader_ended(why);
    };
    order.on_read = [weak] {
      if (const auto self = weak.lock())
        self->reader_ended(to_error(js::api_error(js::JsErr::no_message_found), self->where_));
      return true;
    };
    auto begun = Consumption::begin(store_->link.shared_from_this(), std::move(order),
                                    store_->timeout, where_);
    if (!begun.ok()) return reader_ended(begun.error());
    reader_ = std::move(begun).value();
    await_delivery();
  }

  void await_delivery() {
    if (waiting_.empty() && delivery_ == 0)
      delivery_ = expect_message([this](const Error& why) { delivery_is_late(why); });
    const auto state = reader_state_.lock();
    const bool is_full = std::cmp_greater_equal(waiting_bytes_, pull_bytes(store_->link.limits()));
    if (state != nullptr && std::exchange(state->paused, is_full) && !is_full)
      state->own.on_resumed();
  }

  void delivered(const MessageView& chunk) {
    if (delivery_ != 0) answered(std::exchange(delivery_, 0));
    take(JetStream::delivery(chunk)->stream_seq, std::string(chunk.payload));
  }

  // The consumption itself recovers when the client has reconnected.
  void delivery_is_late(const Error& why) {
    delivery_ = 0;
    if (!outlasts_timeout()) return end(why);
    if (!store_->link.is_connected()) return proceed();
    reader_.close();
    // Consumers have worked so far, so another one is tried once.
    received_ > 0 && timeouts_ == 1 ? read_by_consumer() : proceed();
  }

  // A single request shows whether the chunk is really missing: the consumer may be on a replica that is behind.
  void reader_ended(const Error& why) {
    if (delivery_ != 0) answered(std::exchange(delivery_, 0));
    reader_end_ = why;
    reader_.close();
    proceed();
  }

  void end(Result<ObjectInfo> result) {
    reader_.close();
    finish(std::move(result));
  }

  void step_done(Result<void> result) override {
    if (!result.ok()) return end(result.take_error());
    if (content_->at_end) return end(info_);
    proceed();
  }

  const bool is_distant_ = JsApi(store_->js).is_distant();
  ObjectInfo info_;
  std::deque<std::string> waiting_;  // the chunks after the one that is being written
  size_t waiting_bytes_ = 0;
  uint64_t received_ = 0, last_seq_ = 0;
  int links_ = 0;
  int timeouts_ = 0;  // since the last chunk
  bool requested_ = false, lacks_chunk_ = false;
  Subscription reader_;
  std::weak_ptr<SubscriptionState> reader_state_;
  std::optional<Error> reader_end_;  // why a consumer delivers no more
  uint64_t delivery_ = 0;            // of expect_message(); 0: none is awaited
};

}  // namespace

std::shared_ptr<Transfer> make_download(Transfer::Order order, const GetOptions& options) {
  order.content->on_progress = options.on_progress;
  return std::make_shared<ObjectDownload>(std::move(order));
}

}  // namespace pipit
