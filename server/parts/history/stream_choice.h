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
#include "server/parts/history/history.h"
#include "server/parts/history/origins.h"

namespace pipit::history {

// A stream that may have the subject later.
struct AwaitedStream {
  std::string name;
  js::SetupRef copy =
      nullptr;  // its first copy, which is not complete; null: there is no such stream here
};

// One of `stream`, `awaited` and `refusal` is set.
struct StreamChoice {
  js::SetupRef stream = nullptr;
  std::vector<AwaitedStream> awaited = {};
  std::string refusal = {};
};

// The first stream of RoomOptions::history that listens to the subject; else the first one that may get it by copying or
// by a transform, unless two mirrors may. A front-end server's copy has the subjects of its origin. An event stream names its stream.
StreamChoice choose_stream(const Broker& broker, Endpoint& client, const ServedSubject& asked);

// True if the hub may have one of the awaited streams, and this front-end server has not copied it yet.
bool awaits_copy(const Broker& broker, const Account& account, const StreamChoice& choice);
// True for a front-end server's copy of a hub stream.
bool is_copy(const Account& account, const js::StreamSetup& stream);
// Returns a healthy condition for a stream that this server does not copy.
fronts::CopyCondition condition_of_copy(const Broker& broker, const Account& account,
                                        const std::string& stream);

// For a query of `subject` that starts after this call.
js::OriginRemovals removals_at_origin(const Broker& broker, const Account& account,
                                      const js::StreamSetup& stream, const std::string& subject);
// See Origins::awaits_removals().
bool awaits_removals(Reactor& reactor, const Account& account, const js::StreamSetup& copy,
                     const std::string& subject, uint64_t seq);
// Whether a later read can decide a gap that ends at `seq`, and that was js::HistoryGap::undecided. If so, the caller polls
// awaits_removals() and reads again. Otherwise it reports the gap.
bool can_decide_gap(Reactor& reactor, const Account& account, const js::StreamSetup& copy,
                    const std::string& subject, uint64_t seq);

// Whether a copy has reached a page's position, which the page may have from another front-end
// server.
enum class CopyReach : uint8_t {
  reached,
  behind,  // or the hub has not answered yet
  nowhere  // the hub itself does not have that position
};
// `stream_id` identifies the stream of `position`, or is 0 if unknown. Only hub state from after
// the monotonic time `since_ns` counts, and the function requests it if necessary. There is no
// callback, so callers poll.
CopyReach reach_of_copy(const Broker& broker, const Account& account, const js::StreamSetup& copy,
                        uint64_t stream_id, uint64_t position, int64_t since_ns);

inline bool is_event_stream(const ServedSubject& asked) { return !asked.stream.empty(); }
// The identity is stable across updates and restarts. A restored stream gets a new one, because it
// reuses sequences. Front-end servers and their hub use the creation time of the hub's stream.
uint64_t identity_of_stream(const Account& account, const js::StreamSetup& stream);
// The permissions that filter the messages of `subject`, or null if the client may see all of them.
std::shared_ptr<const PermissionSet> limiting_rights(const Endpoint& client,
                                                     std::string_view subject);
// `rights`: those of limiting_rights().
js::HistoryQuery query_for(std::string_view subject, std::shared_ptr<const PermissionSet> rights);

// See HistoryService.
EventsRefusal refusal_of_events(Endpoint& client, const std::string& stream);

}  // namespace pipit::history
