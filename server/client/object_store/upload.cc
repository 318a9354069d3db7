// Uploads and deletions: store the chunks, replace the metadata, and remove the old chunks.
//
// The new metadata is stored only if the old metadata is still the latest. Each of several
// concurrent puts therefore knows which object it replaced, and leaves no orphaned chunks.
//
// A hub may confirm a new store before its stream's subscriptions have reached the leaf node. So
// the first chunk is sent alone, and both it and the metadata are retried after "no responders".
//
// OpenTransfers::purges lists only chunks that are certainly orphaned. The new chunks are not
// listed from the moment that their metadata is sent, unless the server rejects it.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "protocol/jetstream/api_requests.h"
#include "protocol/to_size.h"
#include "server/client/jetstream_calls.h"
#include "server/client/js_api/stream_records.h"
#include "server/client/object_store/transfer.h"
#include "server/crypto/identity.h"
#include "transport/platform/clock.h"

namespace pipit {
namespace {

constexpr size_t kDefaultChunkSize = size_t{128} << 10;
// A direct get adds headers to a chunk, and its answer has to pass leaf links.
constexpr size_t kRoomForChunkHeaders = 1024;
// Limits of the chunks that wait for their acknowledgement.
constexpr size_t kUploadWindowBytes = size_t{1} << 20, kUploadWindowChunks = 64;
// The window for a remote store, where each window costs one round trip.
constexpr size_t kDistantWindowBytes = size_t{16} << 20, kDistantWindowChunks = 512;
constexpr std::chrono::milliseconds kNoStreamRetry{100};
constexpr int kMaxDescriptionConflicts = 100;
// The limit for one client, which keeps failed purges until it closes.
constexpr size_t kMaxOpenPurges = 4096;

class ObjectUpload final : public Transfer {
 public:
  ObjectUpload(Order order, ObjectInfo info) : Transfer(std::move(order)), info_(std::move(info)) {
    info_.name = name_;
  }

 private:
  bool erases() const { return info_.deleted; }

  Result<void> check() override {
    const ClientLink& link = store_->link;
    const auto check_subject = [&](const std::string& subject) -> Result<void> {
      if (link.may_publish(subject)) return {};
      return Error{Errc::denied, 0, where_, proto::err::publish_violation(subject)};
    };
    PIPIT_TRY(check_subject(layout_.description_subject(name_)));
    if (erases()) return {};
    const size_t payload = to_size(link.limits().max_payload.load());
    size_t& size = content_->chunk_size;
    size = std::min(size > 0 ? size : kDefaultChunkSize,
                    payload - std::min(payload / 2, kRoomForChunkHeaders));
    if (layout_.max_msg_size > 0) size = std::min(size, to_size(layout_.max_msg_size));
    chunk_size_ = size = std::max<size_t>(size, 1);
    const bool is_distant = JsApi(store_->js).is_distant();
    const size_t room = std::min(is_distant ? kDistantWindowBytes : kUploadWindowBytes,
                                 link.limits().max_pending.load() / 4);
    window_ =
        std::clamp<size_t>(room / size, 1, is_distant ? kDistantWindowChunks : kUploadWindowChunks);
    return check_subject(layout_.chunk_subject(info_.id));
  }

  void described(Result<StoredDescription> found) override {
    if (unsure_) {
      const ObjectInfo* now = found.ok() && found.value().info ? &*found.value().info : nullptr;
      if (now != nullptr && now->id == info_.id && now->deleted == erases())
        return committed(now->revision);
      // The metadata may still be stored, so its chunks must stay.
      return finish(std::move(*unsure_));
    }
    if (!found.ok()) return fail(found.take_error());
    old_revision_ = found.value().revision;
    const std::optional<ObjectInfo>& old = found.value().info;
    old_id_ = old ? old->id : "";
    if (old && old->chunks > 0) {
      auto allowed = check_right(store_->js, js::api::purge_stream(layout_.stream, ""), where_);
      if (!allowed.ok()) return fail(allowed.take_error());
    }
    if (!erases()) return proceed();
    if (old_revision_ == 0 || (old && old->deleted)) {
      // An earlier erase may have ended before it had removed the chunks.
      failure_ = std::move(found).value().object(where_).take_error();
      return purge(old_id_);
    }
    info_.id = old_id_;
    commit();
  }

  // -- The chunks

  void proceed() {
    if (is_finished() || is_running() || sending_) return;
    if (failure_) {
      if (unacknowledged_ == 0) purge(info_.chunks > 0 ? info_.id : "");
    } else if (!content_->at_end) {
      if (unacknowledged_ < (is_taken_ ? window_ : 1)) run(&Content::read_chunk);
    } else if (unacknowledged_ == 0) {
      info_.size = content_->bytes;
      info_.digest = content_->digest;
      commit();
    }
  }

  void fail(Error error) {
    if (!failure_) failure_ = std::move(error);
    proceed();
  }

  void step_done(Result<void> result) override {
    if (!result.ok()) return fail(result.take_error());
    send_chunk();
  }

  void send_chunk() {
    sending_ = false;
    if (failure_ || is_finished() || content_->chunk.empty()) return proceed();
    auto sent =
        publish(layout_.chunk_subject(info_.id), content_->chunk, {}, &ObjectUpload::chunk_stored);
    if (!sent.ok()) {
      sending_ = retries(sent.error(), callback(&ObjectUpload::send_chunk));
      return sending_ ? void() : fail(sent.take_error());
    }
    if (++info_.chunks == 1) purge_at_end(info_.id);
    ++unacknowledged_;
    proceed();
  }

  void chunk_stored(Result<PubAck> ack) {
    --unacknowledged_;
    if (!ack.ok() && ack.error().code == Errc::no_responders && !is_taken_) {
      --info_.chunks;
      sending_ = retries_after(kNoStreamRetry, callback(&ObjectUpload::send_chunk));
      if (sending_) return;
      return fail(
          {Errc::no_responders, 0, where_,
           "no stream accepts the chunks; if the store is on a hub with a small max_payload, "
           "lower PutOptions::chunk_size"});
    }
    if (!ack.ok()) return fail(ack.take_error());
    is_taken_ = true;
    store_->link.transfers.chunk_bytes += chunk_size_;
    advanced();
    proceed();
  }

  Result<void> publish(const std::string& subject, std::string_view payload, PublishOptions options,
                       void (ObjectUpload::*then)(Result<PubAck>)) {
    options.retries = 0;  // a repeated chunk would be stored after later ones
    return request(then, [&](auto timeout, auto on_ack) {
      return publish_to_stream(store_->js, subject, payload, nullptr, options, timeout,
                               std::move(on_ack), where_);
    });
  }

  // -- The description

  void commit() {
    PublishOptions options;
    options.expect_last_subject_seq = old_revision_;
    (void)options.headers.add("Nats-Rollup", "sub");
    info_.time = StoredTime(std::chrono::nanoseconds(net::unix_clock_ns()));
    auto sent = publish(layout_.description_subject(name_),
                        write_description(info_, layout_.store, chunk_size_), options,
                        &ObjectUpload::description_stored);
    if (sent.ok()) return purge_at_end({});
    if (!retries(sent.error(), callback(&ObjectUpload::commit))) fail(sent.take_error());
  }

  void description_stored(Result<PubAck> ack) {
    if (ack.ok()) return committed(ack.value().seq);
    const Errc code = ack.error().code;
    // Errc::io: another subscriber has answered before the stream.
    if (code == Errc::timeout || code == Errc::slow_consumer || code == Errc::closed ||
        code == Errc::io) {
      unsure_ = ack.take_error();
      unsure_->text += "; the change may have been stored";
      winding_up_ = true;
      return describe();
    }
    if (info_.chunks > 0) purge_at_end(info_.id);
    if (code == Errc::conflict && ++conflicts_ <= kMaxDescriptionConflicts) return describe();
    if (code == Errc::no_responders &&
        retries_after(kNoStreamRetry, callback(&ObjectUpload::commit)))
      return;
    // A full store has no room for the deletion marker until the chunks are purged. The object
    // still exists at this point, so a cancellation prevents this purge, unlike a cleanup.
    if (code == Errc::refused && erases() && !std::exchange(purges_first_, true)) {
      purged_id_ = old_id_;
      return send_purge();
    }
    fail(ack.take_error());
  }

  void committed(uint64_t revision) {
    info_.revision = revision;
    purge(old_id_);
  }

  // -- Orphaned chunks

  // An empty `id` has no chunks.
  void purge(const std::string& id) {
    purged_id_ = id;
    winding_up_ = true;
    purge_at_end(id);
    send_purge();
  }

  js::api::Request purge_request(const std::string& id) const {
    return js::api::purge_stream(layout_.stream, layout_.chunk_subject(id));
  }

  // Sets the chunks that are removed if the client ends now. An empty `id`: none.
  void purge_at_end(const std::string& id) {
    auto& purges = store_->link.transfers.purges;
    purges.erase(purge_number_);
    if (id.empty()) return;
    const js::api::Request purge = purge_request(id);
    if (!check_right(store_->js, purge, where_).ok()) return;
    if (purges.size() >= kMaxOpenPurges) purges.erase(purges.begin());
    purges[purge_number_] = {JsApi(store_->js).subject(purge), purge.body};
  }

  void send_purge() {
    if (purged_id_.empty()) return purged(uint64_t{0});
    auto asked = request(&ObjectUpload::purged, [this](auto timeout, auto then) {
      return ask<uint64_t>(store_->js, purge_request(purged_id_), timeout, read_purged,
                           std::move(then), where_);
    });
    if (!asked.ok()) purged(asked.take_error());
  }

  void purged(Result<uint64_t> count) {
    if (!count.ok() && retries(count.error(), callback(&ObjectUpload::send_purge))) return;
    if (count.ok() || count.error().api_code != 0) purge_at_end({});  // JetStream has answered
    if (failure_) {
      if (!count.ok() && !erases() && count.error().code != Errc::not_found)
        failure_->text += "; the chunks could not be removed: " + count.error().text;
      return finish(*failure_);
    }
    // A put has stored its object, even if the old chunks stay.
    if (!count.ok() && erases()) return finish(count.take_error());
    winding_up_ = true;
    if (info_.revision == 0) return commit();
    finish(info_);
  }

  ObjectInfo info_;
  const uint64_t purge_number_ = store_->link.next_number();
  uint64_t old_revision_ = 0;
  std::string old_id_, purged_id_;
  size_t chunk_size_ = 0, window_ = 1, unacknowledged_ = 0;
  int conflicts_ = 0;
  bool sending_ = false;   // a chunk waits for room in the client's queue
  bool is_taken_ = false;  // the stream has stored a chunk
  bool purges_first_ = false;
  std::optional<Error> failure_;
  std::optional<Error> unsure_;  // the metadata was sent, but not acknowledged
};

}  // namespace

std::shared_ptr<Transfer> make_upload(Transfer::Order order, const PutOptions& options) {
  order.content->chunk_size = options.chunk_size;
  order.content->on_progress = options.on_progress;
  return std::make_shared<ObjectUpload>(std::move(order),
                                        ObjectInfo{.description = options.description,
                                                   .metadata = options.metadata,
                                                   .headers = options.headers,
                                                   .id = make_unique_id()});
}

std::shared_ptr<Transfer> make_erasure(Transfer::Order order) {
  return std::make_shared<ObjectUpload>(std::move(order), ObjectInfo{.deleted = true});
}

}  // namespace pipit
