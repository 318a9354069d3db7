#include "server/parts/mqtt/stream_copy.h"

#include <utility>

#include "protocol/short_hash.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/own_copy.h"

namespace pipit::mqtt {

// The timestamp is part of the id, because a stream reuses the sequences of messages that it has lost in a failed write or a crash.
std::string id_of_stream_copy(const js::AcceptedMessage& original, std::string_view group) {
  std::string id = "$stream " + original.stream;
  for (const int64_t number :
       {original.created_ns, static_cast<int64_t>(original.seq), original.ts_ns})
    id.append(" ").append(std::to_string(number));
  if (!group.empty()) id.append(" ").append(proto::short_hash(group));
  return id;
}

std::shared_ptr<StoredPublish> make_stream_copy(std::string_view subject, std::string_view headers,
                                                std::string_view payload,
                                                const js::AcceptedMessage& original,
                                                int64_t noted_ns, Share share, uint8_t qos) {
  auto copy = std::make_shared<StoredPublish>();
  if (original.seq != 0) copy->id = id_of_stream_copy(original, share.group);
  std::string marked(headers);
  mark_missed(marked, noted_ns, qos);
  if (original.expires_ns != 0 && original.expires_ns != INT64_MAX)
    limit_expiry(marked, original.expires_ns / kNsPerMs);
  copy->held = own_copy(subject, {}, marked, payload);
  copy->subject = subject;
  copy->qos = qos;
  copy->to_queues = share.hash.empty();
  if (!copy->to_queues) copy->shares.push_back(std::move(share));
  return copy;
}

}  // namespace pipit::mqtt
