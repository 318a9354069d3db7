// Queues for sessions the messages that the account's streams stored while no copies were made:
// just before the server stopped, and before the sessions were loaded. SessionCopier handles all
// later messages.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/client/js_api/js_api_client.h"
#include "server/parts/mqtt/records.h"

namespace pipit::mqtt {

// Builds the queued copy of a stream's message, with this `qos`. `original` supplies its message id
// and expiry, and is empty if no stream has accepted the message. `stored_ns` is the stream's Unix
// timestamp, or 0 for a copy made at publish time. `share` names the target session; without a
// hash, all matching sessions get the copy.
std::shared_ptr<StoredPublish> copy_of_missed(std::string_view subject, std::string_view headers,
                                              std::string_view payload,
                                              const js::AcceptedMessage& original,
                                              int64_t stored_ns, Share share, uint8_t qos = 1);

struct CatchUp {
  // A shared subscription with QoS 1 or 2.
  struct Member {
    std::string pattern;
    std::string hash;      // hash of the client id
    int64_t since_ns = 0;  // as in SessionSubscription
    std::shared_ptr<const PermissionSet> permissions;
  };
  std::vector<std::string> patterns;  // of all other subscriptions with QoS 1 or 2
  std::map<std::string, std::vector<Member>> groups;
  CopyProgress progress;
  size_t most = 0;  // copy at most this many of each stream's latest messages
};
// [the reactor of `api`, not inside a delivery] `done` is called there when the copies are on the disk, or with
// false when the server stops before it has read the streams.
void catch_up(JsApiClient& api, Records& records, CatchUp what,
              std::function<void(bool is_complete)> done);

}  // namespace pipit::mqtt
