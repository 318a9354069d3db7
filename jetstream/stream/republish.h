// What a stream publishes again when it has stored a message: the copy's subject and headers.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/ack_queue.h"

namespace pipit::js {

struct Publish;

struct StoredPlace {
  uint64_t seq = 0, last_seq = 0;  // of the message; of the one before it on its subject
  int64_t ts_ns = 0;
};

// The original headers, without the publisher's conditions, and then those of the stream. `headers_only` adds the size of
// the payload, which is left out.
std::string republish_headers(std::string_view stream, std::string_view subject,
                              std::string_view headers, size_t payload_size, bool headers_only,
                              const StoredPlace& place);

// The headers with which the stream of `config` stores a message that another stream has republished. They lack the
// instructions that it would refuse, because no publisher could react to a refusal.
std::string accepted_headers(const StreamConfig& config, std::string_view headers);

// When the Nats-TTL of a republished message ends, counted from the time at which the first stream has stored it. The value is as
// in store::NewMessage.
int64_t expiry_of_republished(std::string_view headers);

// Each Stream has one, and uses it on its reactor.
class Republisher {
 public:
  struct Copy {
    std::string subject, headers;
    AckTexts texts;  // views of these two, and of the payload of the publish
  };
  // Leaves `copy.texts` empty if the stream does not republish this message.
  void make_copy(const StreamSetup& setup, const Publish& publish, const StoredPlace& place,
                 Copy& copy);

 private:
  uint64_t random_ = 0x9e3779b97f4a7c15;  // of {{random(n)}}
};

}  // namespace pipit::js
