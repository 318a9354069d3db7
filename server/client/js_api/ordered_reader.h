// OrderedReader: reads a stream of this server or of a hub in its order, by a temporary consumer. If a delivery is lost, or the
// consumer may have skipped messages, a new consumer begins after the last message that was taken.
//
// On nats-server 2.9, purging a subject moves each consumer to that subject's next message, or to the end of the stream. The reader
// notices a move to the end before it takes another message. The other move looks like deleted messages: see `max_rereads`.
//
// Use everything here on the reactor of `api`, outside of deliveries. A shared_ptr owns a reader, whose callbacks end with it.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/client/js_api/js_api_client.h"

namespace pipit {

// Called inside a delivery.
using TakeMessage = std::function<void(const JsApiClient::Answer& message)>;

struct StreamRead {
  std::string stream;
  std::string api_prefix = std::string(js::api::kPrefix);  // ends with a dot
  std::string filter = {};  // a subject or pattern; empty: all messages
  // Where the first consumer begins; by default at the first message.
  bool last_of_subject = false;
  uint64_t first_seq = 0;
  bool headers_only = false;
  int64_t wait_ns = 0;  // for new messages, in each read(); less than the timeout of `api`
  // How often in a row the reader may return from the end to a gap that a consumer may have skipped. Messages then repeat.
  int max_rereads = 0;
};

class OrderedReader : public std::enable_shared_from_this<OrderedReader> {
 public:
  OrderedReader(JsApiClient& api, StreamRead what, TakeMessage take);

  // Takes up to `most` messages, perhaps none, and calls `done`. Then the next read() may follow, also after an error.
  // `last_seq`: of the stream, by a recent STREAM.INFO. Without it the reader trusts the consumer to skip nothing.
  void read(int64_t most, std::optional<uint64_t> last_seq, JsApiClient::Done done);
  // Deletes the consumer. During a read(), the owner has to drop the reader, too.
  void close();
  // True if the consumer knows no further message, and no reread is due. Both calls also work inside `take`.
  bool is_at_end() const { return !consumer_.empty() && pending_ == 0 && reread_seq_ == 0; }
  uint64_t pending() const { return pending_; }

 private:
  void open(int64_t most, JsApiClient::Done done);
  void pull(int64_t most, JsApiClient::Done done);
  bool on_message(const JsApiClient::Answer& message);
  void on_pulled(const Result<bool>& is_drained, const JsApiClient::Done& done);
  void fail(const Error& error, const JsApiClient::Done& done);

  JsApiClient& api_;
  const StreamRead what_;
  const TakeMessage take_;
  uint64_t next_seq_;  // 0 until the start is known
  std::optional<uint64_t> last_seq_;
  uint64_t reread_seq_ = 0;  // 0: no reread is due
  int rereads_ = 0;
  // Of the current consumer:
  std::string consumer_;  // empty: there is none
  uint64_t deliveries_ = 0, pending_ = 0;
  uint64_t older_seq_ = 0;  // messages up to this one are older than the consumer
  uint64_t gap_seq_ = 0;    // the start of its first gap since nothing was pending; 0: none
  bool has_lost_ = false, has_jumped_ = false;
  bool follows_jump_ = false;  // it replaces a consumer that had skipped ahead
};

// Reads a stream of this server to its end. Errc::closed: the server stops.
void read_stream(JsApiClient& api, StreamRead what, TakeMessage take,
                 const JsApiClient::Done& done);

}  // namespace pipit
