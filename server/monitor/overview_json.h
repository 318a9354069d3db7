// The JSON of /overviewz.
#pragma once
#include <string>

#include "server/monitor/overview.h"

namespace pipit {

// `list`: what query.view shows besides.
struct OverviewList {
  ClientsSeen clients{};
  StoreFigures store{};
};
// [any thread] Replaces `store.largest` by its JSON, for the view of all streams. That may be hundreds of kilobytes.
void write_list_of_streams(StoreFigures& store);
std::string overview_json(const Broker& broker, const Overview& overview,
                          const OverviewQuery& query, const OverviewList& list);

}  // namespace pipit
