// Builds monitoring responses, for both HTTP requests and requests in the system account.
#pragma once
#include <functional>
#include <memory>
#include <string>

#include "server/parts/monitor/monitor_query.h"
#include "server/parts/monitor/page_text.h"

namespace pipit {

struct Broker;
struct StatusSources;

// Returns the error for an invalid query, or an empty string.
std::string fault_of_query(const Broker& broker, MonitorPage page, const MonitorQuery& query);
// Returns an error, and counts a refusal, if the response does not fit within `memory_limit` now.
// Otherwise returns an empty string.
std::string lack_of_memory(const Broker& broker, MonitorPage page, const MonitorQuery& query);

// [reactor 0] Collects the page's data from all reactors, and calls `then` on reactor 0, unless the
// server stops first. Not for MonitorPage::healthz, which health.h answers at once.
void gather_page(StatusSources& status, MonitorPage page, const MonitorQuery& query, bool indented,
                 std::function<void(std::shared_ptr<PageText> text)> then);

// [reactor 0] Like gather_page() for /metrics, but omits the metrics of individual streams and
// consumers, which may wait for the disk.
void gather_server_metrics(StatusSources& status, const MonitorQuery& query,
                           std::function<void(std::shared_ptr<PageText> text)> then);

}  // namespace pipit
