// Decides which stream a client reads when it asks for history, and what it may see there. On the client's reactor.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/read/history_read.h"
#include "jetstream/setup/stream_setup.h"
#include "server/accounts/permission_set.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/served_subject.h"

namespace pipit::rooms {

// One of `stream`, `awaited` and `refusal` is set.
struct StreamChoice {
  js::SetupRef stream = nullptr;
  std::vector<std::string> awaited =
      {};  // streams that do not exist, and may have the subject later
  std::string refusal = {};
};

// The first stream of RoomOptions::history that listens to the subject; else the first one that may get it by copying or
// by a transform. An event stream names its stream.
StreamChoice choose_stream(const Broker& broker, Endpoint& client, const ServedSubject& asked);

inline bool is_event_stream(const ServedSubject& asked) { return !asked.stream.empty(); }
// It stays the same over updates and restarts. A restored stream has a new one, because it uses sequences again.
inline uint64_t identity_of_stream(const js::StreamSetup& stream) {
  return static_cast<uint64_t>(stream.life_ns());
}
// Null: the client may see all messages of `subject`.
std::shared_ptr<const PermissionSet> limiting_rights(const Endpoint& client,
                                                     std::string_view subject);
// `rights`: those of limiting_rights().
js::HistoryQuery query_for(std::string_view subject, std::shared_ptr<const PermissionSet> rights);

}  // namespace pipit::rooms
