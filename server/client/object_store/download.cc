// A get: follows links, and reads chunk after chunk.
//
// Each chunk is requested by itself, while the one before is written. So a slow sink holds two chunks at most, may take any
// time, and the server keeps no consumer for it.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "protocol/jetstream/api_requests.h"
#include "server/client/jetstream_calls.h"
#include "server/client/js_api/stream_records.h"
#include "server/client/object_store/transfer.h"

namespace pipit {
namespace {

constexpr int kMaxObjectLinks = 8;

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
    if (info_.chunks == 0) next_.emplace();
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
      return finish(Error{Errc::exhausted, 0, where_, "too many links lead to further links"});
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
    if (next_ && !is_running() && !is_finished()) {
      content_->chunk = std::move(*next_);
      content_->at_end = received_ == info_.chunks;
      next_.reset();
      run(&Content::write_chunk);
    }
    if (!next_ && !requested_ && received_ < info_.chunks) request_chunk();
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
    if (!chunk.ok()) {
      if (retries(chunk.error(), callback(&ObjectDownload::request_chunk))) return;
      lacks_chunk_ = chunk.error().api_error == kNoMessageFound;
      return lacks_chunk_ ? describe() : finish(chunk.take_error());
    }
    advanced();
    requested_ = false;
    ++received_;
    store_->link.transfers.chunk_bytes += chunk->payload.size();
    last_seq_ = chunk.value().seq;
    next_ = std::move(chunk.value().payload);
    proceed();
  }

  void step_done(Result<void> result) override {
    if (!result.ok()) return finish(result.take_error());
    if (content_->at_end) return finish(info_);
    proceed();
  }

  ObjectInfo info_;
  std::optional<std::string> next_;  // the chunk after the one that is being written
  uint64_t received_ = 0, last_seq_ = 0;
  int links_ = 0;
  bool requested_ = false, lacks_chunk_ = false;
};

}  // namespace

std::shared_ptr<Transfer> make_download(Transfer::Order order, const GetOptions& options) {
  order.content->on_progress = options.on_progress;
  return std::make_shared<ObjectDownload>(std::move(order));
}

}  // namespace pipit
