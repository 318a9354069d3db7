// RequestBody: the body of one HTTP request while it arrives.
//
// A body of known size stays in the connection's Inbound, like a payload of any other protocol. A
// large one is therefore received in place, and waits in the UploadQueue. A chunked or gzip body is
// collected here, because its size is known only at its end. Use it on one thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/peer_time.h"
#include "server/buffers/held_message.h"
#include "server/buffers/inbound.h"
#include "server/buffers/outgoing.h"
#include "server/parts/http/request.h"
#include "transport/http/body.h"
#include "transport/http/head.h"

namespace pipit::http_api {

// Copies `message` into counted memory, from which it can be published.
HeldMessage copy_message(const Outgoing& message, ComposeArea& area);

class RequestBody {
 public:
  // The time that a client has for a head, and for the beginning of a body.
  static constexpr int64_t kPatienceNs = 10'000'000'000;

  RequestBody() = default;  // an empty body
  // The body's bytes are discarded until keep() is called.
  explicit RequestBody(const net::HttpHead& head);
  // Call it before the first read().
  void keep(bool is_gzip);
  // Drops what has arrived, and all that follows.
  void drop();

  // Call it whenever `bytes`, the unparsed input, have grown. Removes what is collected or dropped from their front.
  void read(std::string_view& bytes);
  // The decoder, which knows the remaining size and any syntax error.
  const net::BodyDecoder& rest() const { return decoder_; }
  bool is_collected() const { return mode_ == Mode::collect; }
  uint64_t size() const { return size_; }  // by Content-Length
  // The bytes collected so far, or size() if the body is not collected.
  uint64_t kept_size() const { return is_collected() ? collected_.size() : size_; }
  size_t memory() const;
  // True if the client waits for the status 100 before it sends the body.
  bool awaits_continue() const { return expects_continue_ && arrived_ == 0 && !rest().complete(); }
  // If false, a rejection must close the connection: the body is too long to skip, or may never be
  // sent.
  bool is_skippable() const { return is_skippable_; }

  // Starts the time in which the body has to arrive, or starts it again.
  void start_clock(int64_t now_ns) { begun_ns_ = now_ns; }
  // The deadline for further bytes of the body.
  PeerWait wait() const;

  // Refuses a body that is malformed or too large, as far as it is known. Inflates one in gzip when it is complete.
  // A negative `max_payload` is no limit.
  Refusal check(const Request& request, int64_t max_payload);
  // Makes a message of `texts` and the complete body, and removes that from `bytes`, which are those of `inbound`.
  HeldMessage pop_message(Outgoing texts, std::string_view& bytes, const Inbound& inbound,
                          ComposeArea& area);

 private:
  enum class Mode : uint8_t { drop, in_place, collect };

  net::BodyDecoder decoder_;
  std::string collected_;
  uint64_t size_ = 0;
  uint64_t arrived_ = 0;  // bytes on the wire
  size_t in_place_ = 0;   // bytes at the front of the input that the decoder has seen
  int64_t begun_ns_ = 0;
  Mode mode_ = Mode::drop;
  bool is_gzip_ = false, expects_continue_ = false, is_skippable_ = true;
};

}  // namespace pipit::http_api
