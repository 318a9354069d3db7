#include "server/parts/http/request_body.h"

#include <algorithm>
#include <utility>

#include "pipit/result.h"
#include "protocol/limits.h"
#include "protocol/to_size.h"
#include "server/buffers/text_cursor.h"
#include "transport/free_text.h"
#include "transport/http/gzip.h"

namespace pipit::http_api {

HeldMessage copy_message(const Outgoing& message, ComposeArea& area) {
  Composed composed = compose(message, area, true);
  return {composed.message, composed.own ? std::move(composed.own) : area.slab().share()};
}

RequestBody::RequestBody(const net::HttpHead& head)
    : decoder_(head),
      size_(decoder_.left()),
      expects_continue_(head.has_token("Expect", "100-continue")) {
  constexpr uint64_t kMaxSkipped = uint64_t{64} * 1024;
  is_skippable_ =
      decoder_.complete() || (size_ <= kMaxSkipped && !expects_continue_ && !decoder_.chunked());
}

void RequestBody::keep(bool is_gzip) {
  is_gzip_ = is_gzip;
  mode_ = is_gzip || decoder_.chunked() ? Mode::collect : Mode::in_place;
}

void RequestBody::drop() {
  mode_ = Mode::drop;
  net::free_text(collected_);
}

void RequestBody::read(std::string_view& bytes) {
  in_place_ = std::min(in_place_, bytes.size());  // a closed connection has no input
  std::string_view unseen = bytes.substr(in_place_);
  const size_t had = unseen.size();
  decoder_.take(unseen, is_collected() ? &collected_ : nullptr);
  arrived_ += had - unseen.size();
  in_place_ += had - unseen.size();
  if (mode_ != Mode::in_place) bytes.remove_prefix(std::exchange(in_place_, 0));
}

size_t RequestBody::memory() const { return net::text_memory(collected_); }

PeerWait RequestBody::wait() const {
  constexpr int64_t kNsPerByte = 1'000'000'000 / (8 * 1024);  // at least 8 KiB a second
  return {begun_ns_, kPatienceNs + static_cast<int64_t>(arrived_) * kNsPerByte};
}

Refusal RequestBody::check(const Request& request, int64_t max_payload) {
  const size_t max = to_size(max_payload < 0 ? proto::kMaxSize : max_payload);
  const auto too_large = [max] {
    return Refusal{413,
                   "the message is larger than max_payload, " + std::to_string(max) + " bytes"};
  };
  if (!decoder_.fault().empty()) return {400, std::string(decoder_.fault())};
  if (kept_size() + request.headers.size() > max) return too_large();
  if (!is_gzip_ || !decoder_.complete()) return {};
  is_gzip_ = false;
  is_skippable_ = true;
  Result<std::string> plain =
      net::gunzip(std::exchange(collected_, {}), max - request.headers.size());
  if (!plain)
    return plain.error().code == Errc::exhausted ? too_large() : Refusal{400, plain.error().text};
  collected_ = std::move(plain.value());
  return {};
}

HeldMessage RequestBody::pop_message(Outgoing texts, std::string_view& bytes,
                                     const Inbound& inbound, ComposeArea& area) {
  texts.bytes = is_collected() ? std::string_view(collected_) : bytes.substr(0, to_size(size_));
  bytes.remove_prefix(std::exchange(in_place_, 0));
  HeldMessage held;
  // A large body starts its own slab. It is not copied if `texts` fit into the slab's remaining
  // space.
  char* const slab =
      inbound.slab_bytes() == 0 ? nullptr : reinterpret_cast<char*>(inbound.slab().bytes());
  const bool begins_slab = slab != nullptr && slab == texts.bytes.data();
  const size_t used = texts.bytes.size() + bytes.size();
  if (begins_slab && used + texts.room(true) <= inbound.slab_bytes()) {
    TextCursor behind{slab + used};
    held = {texts.write(behind, true), inbound.slab().share()};
  } else {
    held = copy_message(texts, area);
  }
  drop();
  is_skippable_ = true;
  return held;
}

}  // namespace pipit::http_api
