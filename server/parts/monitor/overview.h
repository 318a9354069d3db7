// Overview samples the server's state for the monitoring page (/overviewz), the log and /metrics.
//
// A timer takes a sample every ten seconds. A request triggers another, at most once a second. The
// retained data is bounded: an hour of RecentSamples, the latest events, and notes on the consumers
// with the most lag. Without a monitoring port, only the log shows health, so clients and open
// files are not counted.
//
// Lives on reactor 0, which outlives it.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/broker/endpoint.h"
#include "server/broker/incidents.h"
#include "server/files/process_usage.h"
#include "server/parts/monitor/client_scan.h"
#include "server/parts/monitor/cpu_meter.h"
#include "server/parts/monitor/health_reasons.h"
#include "server/parts/monitor/recent_events.h"
#include "server/parts/monitor/recent_samples.h"
#include "server/parts/monitor/stream_samples.h"

namespace pipit {

struct Broker;
struct StatusSources;
class StreamWatch;

// Selects the view-specific part of a response.
struct OverviewQuery {
  enum class View : uint8_t { overview, streams, stream, clients, client, links };
  View view = View::overview;
  uint64_t since = 0;  // return only the chart points after this one
  ClientOrder order = ClientOrder::unsent;
  std::string text = {};                  // filters streams, clients and links
  std::string account = {}, stream = {};  // of View::stream
  uint64_t cid = 0;                       // of View::client, which may be a link
  bool skips_list = false;                // set by the server, while a hang would hold up the list
};
// Returns nullopt and sets `error` if a parameter is invalid.
std::optional<OverviewQuery> parse_overview_query(std::string_view query, std::string& error);

class Overview {
 public:
  // The maximum memory for chart points, events, disconnected slow consumers and failed logins.
  static constexpr size_t kKeptBytes =
      sizeof(RecentSamples) + RecentEvents::kKeptBytes + Incidents::kept_bytes();
  static_assert(kKeptBytes <= size_t{64} * 1024);

  // The latest sample.
  struct Picture {
    int64_t at_ns = 0;  // Unix time; 0: nothing yet
    FiguresPoint now;
    uint64_t clients = 0, waiting = 0;
    int64_t disk_full_in_ns = -1;  // see HealthFigures
    ClientsSeen seen;              // `top` lists the recently slow clients
    StoreSample store;
    uint64_t mem_limit = 0, open_files = 0, open_files_limit = 0;  // updated by the timer
    std::vector<ConnectionSnapshot> links;  // hub links first, then newest first
    std::vector<LeafnodeInfo> unconnected;  // remotes of `leafnodes`
    std::vector<OutboxInfo> outboxes;
    // Refused publishes since startup. Unlike `store.refused`, they do not decrease when a stream is deleted.
    std::array<uint64_t, kRefusals.size()> refused{};
    std::vector<HealthReason> reasons;
  };

  explicit Overview(const StatusSources& status);  // `status` must outlive this object
  ~Overview();

  void start();  // [reactor 0] Starts sampling; the reactors must be running.
  void stop();   // [reactor 0, or when none runs] Stops sampling.

  // [reactor 0] Calls `then` there with JSON. It is never called if the server stops first.
  void ask(const OverviewQuery& query, std::function<void(std::string json)> then);
  const Picture& latest() const { return picture_; }
  const RecentSamples& history() const { return history_; }
  int64_t step_ns() const;  // the time between two points of the history
  const RecentEvents& events() const { return events_; }

 private:
  void on_timer();
  void look_at_process();
  void count_open_files(OpenFileCount count);
  void answer_all();
  void look();
  void look_at_clients();
  void look_at_store(ClientsSeen clients);
  void survey(StreamsWanted wanted, std::function<void(StoreSample)> then);
  void take(ClientsSeen clients, StoreSample store);
  void note_point(const ClientsSeen& clients);
  void note_events(const HealthFigures& figures);
  void judge_growth(HealthFigures& figures) const;
  void answer(const OverviewQuery& query, const std::function<void(std::string json)>& then);
  int64_t now_ns() const;  // Unix time
  void follow_clock();

  const StatusSources& status_;
  Broker& broker_;
  MemberTimer<Overview> timer_;
  MemberTimer<Overview> patience_timer_;  // answers pending requests from the previous sample
  CpuMeter cpu_;
  std::shared_ptr<StreamWatch> streams_;  // null without JetStream; one scan at a time
  bool looking_ = false, counting_ = false, stopped_ = false;
  int64_t rest_until_ns_ = 0;  // the earliest time of the next stream scan, to limit CPU usage
  // The traffic counters at the latest chart point, and at the latest sample.
  Traffic before_, previous_;
  int64_t before_ns_ = 0, previous_ns_ = 0;
  Picture picture_;
  RecentSamples history_;
  RecentEvents events_;
  uint64_t cut_off_told_ = 0;
  int64_t settings_since_ns_ = 0;
  int64_t clock_offset_ns_;                     // the clock offset of the stored times
  std::vector<std::function<void()>> waiting_;  // requests that wait for the current scan
};

}  // namespace pipit
