// How an outbox marks its fast batches, which Pipit's streams accept from a leaf link without `allow_batched`.
//
// A hub announces this extension in its INFO. The stream may still be on a server beyond the hub, so an outbox that cannot
// list the streams appends kBatchQuery to the reply subject of single messages, and looks for kBatchOffer in the answer.
//
// Pure functions; any thread.
#pragma once
#include <string_view>

#include "protocol/jetstream/ack_subject.h"

namespace pipit::js {

inline constexpr std::string_view kBatchQuery = "$OB";
inline constexpr std::string_view kBatchOffer = R"(,"pipit_batches":true)";
// Prefixes of the batch id. The second one states that the target stream is in the link's own account.
inline constexpr std::string_view kOutboxBatch = "$OB-", kDirectOutboxBatch = "$OB-D";

inline bool is_batch_query(std::string_view reply) { return reply.ends_with(kBatchQuery); }

inline bool is_outbox_batch(std::string_view reply, std::string_view prefix = kOutboxBatch) {
  return is_fast_reply(reply) && reply.find(prefix) != std::string_view::npos;
}

// Returns the reply subject that a stream gets through a stream import. The import may cover only some subjects of a batch, and
// the stream would take the others for gaps. So it stores each message as a plain publish, and does not offer batches.
inline std::string_view reply_after_stream_import(std::string_view reply) {
  if (is_batch_query(reply)) reply.remove_suffix(kBatchQuery.size());
  return is_outbox_batch(reply) ? std::string_view() : reply;
}

}  // namespace pipit::js
