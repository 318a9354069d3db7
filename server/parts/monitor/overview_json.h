// The JSON of /overviewz.
#pragma once
#include <string>
#include <vector>

#include "server/broker/interfaces/session_reports.h"
#include "server/parts/monitor/overview.h"

namespace pipit {

// The additional list for the view that the query selects.
struct OverviewList {
  ClientsSeen clients{};
  std::vector<mqtt::AbsentSession> absent{};
  StoreSample store{};
  std::string json{};  // if another thread has written the list
};
// [any thread] Replaces `store.largest` by its JSON, for the view of all streams. That may be hundreds of kilobytes.
void write_list_of_streams(StoreSample& store);
// [the reactor of `client`] The list for the view of one client or link, with its first subscriptions.
std::string client_json(const Endpoint& client, int64_t now_ns);
std::string overview_json(const StatusSources& status, const Overview& overview,
                          const OverviewQuery& query, const OverviewList& list);

}  // namespace pipit
