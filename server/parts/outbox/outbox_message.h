// OutboxMessage: a message that an outbox has read from its stream.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>

namespace pipit {

struct OutboxMessage {
  // More than the outbox adds to a message, apart from ids that publishers have given.
  static constexpr size_t kAddedBytes = 256;

  uint64_t seq = 0;      // in the stream of the outbox
  uint64_t time_ms = 0;  // when that has stored it, since 1970
  std::string subject = {}, headers = {}, payload = {};
  std::string id = {};     // `Nats-Msg-Id`: the publisher's, else OutboxMarks::id_of()
  std::string taken = {};  // the subject that acknowledges it to the outbox's consumer
  size_t size() const { return subject.size() + headers.size() + payload.size(); }
};

}  // namespace pipit
