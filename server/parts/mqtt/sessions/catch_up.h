// Copies for sessions what the account's streams have got while nobody made copies: before the sessions were loaded, and in
// the last moments before the server ended. See SessionCopier, which copies from then on.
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

// A message of a stream as one with `qos` for the queues. `stored_ns`: when its stream got it, Unix time; 0: just now.
// `original` gives the copy its message id and its expiry; it is empty if no stream has accepted the message.
// `share`: the one session that gets it; without a hash, all do that want it.
std::shared_ptr<StoredPublish> copy_of_missed(std::string_view subject, std::string_view headers,
                                              std::string_view payload,
                                              const js::AcceptedMessage& original,
                                              int64_t stored_ns, Share share, uint8_t qos = 1);

struct CatchUp {
  // A shared subscription with QoS 1 or 2.
  struct Member {
    std::string pattern;
    std::string hash;      // of the client id
    int64_t since_ns = 0;  // as in SessionSubscription
    std::shared_ptr<const PermissionSet> permissions;
  };
  std::vector<std::string> patterns;  // of all other subscriptions with QoS 1 or 2
  std::map<std::string, std::vector<Member>> groups;
  CopyProgress progress;
  size_t most = 0;  // messages of each stream that are copied; the latest ones
};
// [the reactor of `api`, not inside a delivery] `done` is called there when the copies are on the disk, or with
// false when the server stops before it has read the streams.
void catch_up(JsApiClient& api, Records& records, CatchUp what,
              std::function<void(bool is_complete)> done);

}  // namespace pipit::mqtt
