// The copy of a stream's message in the queues of sessions. Pure functions.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "jetstream/runtime/copy_ledger.h"
#include "server/parts/mqtt/records.h"

namespace pipit::mqtt {

// The message id of a copy. `group` is empty for the copy that all non-shared subscriptions have in common.
std::string id_of_stream_copy(const js::AcceptedMessage& original, std::string_view group);

// `original` supplies the copy's message id and expiry; its sequence is 0 if no stream has accepted the message. `noted_ns` is
// as in js::OwedMessage, or 0 for a copy made at publish time. `share` names the target session; without a hash, all matching
// sessions get the copy.
std::shared_ptr<StoredPublish> make_stream_copy(std::string_view subject, std::string_view headers,
                                                std::string_view payload,
                                                const js::AcceptedMessage& original,
                                                int64_t noted_ns, Share share, uint8_t qos);

}  // namespace pipit::mqtt
