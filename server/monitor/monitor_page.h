// The answers of monitoring pages, whoever asks for them: HTTP, or a request in the system account.
#pragma once
#include <functional>
#include <memory>
#include <string>

#include "server/monitor/monitor_query.h"
#include "server/monitor/page_text.h"

namespace pipit {

struct Broker;
struct StatusSources;

// Empty, or why there is no such answer.
std::string fault_of_query(const Broker& broker, MonitorPage page, const MonitorQuery& query);
// Empty, or why the answer cannot be gathered within `memory_limit` now. That counts as a refusal.
std::string lack_of_memory(const Broker& broker, MonitorPage page, const MonitorQuery& query);

// [reactor 0] Collects the page's data from all reactors, and calls `then` on reactor 0, unless the
// server stops first. Not for MonitorPage::healthz, which health.h answers at once.
void gather_page(StatusSources& status, MonitorPage page, const MonitorQuery& query, bool indented,
                 std::function<void(std::shared_ptr<PageText> text)> then);

// [reactor 0] Like gather_page() for /metrics, without those of single streams and consumers, which may wait for the disk.
void gather_server_metrics(StatusSources& status, const MonitorQuery& query,
                           std::function<void(std::shared_ptr<PageText> text)> then);

}  // namespace pipit
