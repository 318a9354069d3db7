// StreamReports is monitoring's interface to JetStream. Broker::streams points to it, and is null
// unless JetStream is enabled. Responses use nats-server's field names and order.
//
// Call it on reactor 0, except where a function says otherwise. A `then` is never called if the server stops first.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "pipit/result.h"
#include "protocol/document_writer.h"
#include "server/broker/broker.h"
#include "server/parts/monitor/health_reasons.h"
#include "server/parts/monitor/metric_writer.h"
#include "server/parts/monitor/monitor_json.h"
#include "server/parts/monitor/stream_samples.h"

namespace pipit {

class StreamWatch;
using ConsumerDetailsRef = std::shared_ptr<const ConsumerDetails>;

struct StreamOfAccount {
  std::string account, stream, why;
};

struct RunningDiskCall {
  uint64_t number;   // unique
  const char* name;  // static, such as "fsync"
  std::thread::id thread;
};

class StreamReports {
 public:
  virtual ~StreamReports() = default;

  // Whether the account has JetStream, and the stream and the consumer where these are not empty.
  virtual bool has(std::string_view account, std::string_view stream,
                   std::string_view consumer) const = 0;
  // Returns the reply to an API request in an account without JetStream, or an empty string if
  // there is no reply. `endpoint` is the subject after "$JS.API.".
  virtual std::string refusal(std::string_view endpoint, bool in_system_account) const = 0;

  // Collects consumer states and subject counts for /jsz and /metrics, and calls `then` on another
  // thread. If `query` needs neither, calls `then` immediately with null.
  virtual void ask_consumers(const MonitorQuery& query,
                             std::function<void(ConsumerDetailsRef)> then) const = 0;
  // Calls `write` on a worker thread, where it may block and may call the next two functions. Then
  // calls `then` on reactor 0.
  virtual void write_aside(std::function<void()> write, std::function<void()> then) const = 0;
  virtual void write_jsz(PageText& page, const MonitorInput& in,
                         const MonitorQuery& query) const = 0;
  // Like write_jsz(), but only for query.account.
  virtual void write_account_jsz(PageText& page, const MonitorInput& in,
                                 const MonitorQuery& query) const = 0;
  // The value of varz's "jetstream".
  virtual void write_varz(proto::DocumentWriter& json, const MonitorInput& in) const = 0;
  // The metrics of JetStream as a whole.
  virtual void write_metrics(MetricWriter& out, const MonitorInput& in,
                             const MonitorQuery& query) const = 0;
  // Completes `page` with the metrics of each account, stream, consumer, mirror and source. These may be many, so another thread
  // collects them. Calls `then` on reactor 0.
  virtual void finish_metrics(const MonitorQuery& query, ConsumerDetailsRef consumers,
                              int64_t now_ns, const std::shared_ptr<PageText>& page,
                              std::function<void()> then) const = 0;

  // A StreamWatch keeps state between scans.
  virtual std::shared_ptr<StreamWatch> make_watch() const = 0;
  // Scans the streams on a worker thread, and then calls `then` on reactor 0.
  virtual void look(const std::shared_ptr<StreamWatch>& watch, StreamsWanted wanted,
                    std::function<void(StoreSample)> then) const = 0;

  // [any thread] Takes no lock.
  virtual std::vector<RunningDiskCall> disk_calls() const = 0;
  // [any reactor] The error that currently prevents storing messages, if any.
  virtual std::optional<Error> store_fault() const = 0;
  // [any reactor] The streams that could not be opened at startup.
  virtual std::vector<StreamOfAccount> unopened_streams() const = 0;
  // Appends warnings about leftovers of mirrors and sources imported from nats-server.
  virtual void add_import_reasons(std::vector<HealthReason>& reasons) const = 0;
  // Appends the reasons that concern damage on the disk, and mirrors and sources that fail. `now_ns`: Unix time.
  virtual void add_fault_reasons(int64_t now_ns, std::vector<HealthReason>& reasons) const = 0;
};

// False also if JetStream is not enabled.
inline bool account_has_jetstream(const Broker& broker, std::string_view account) {
  return broker.streams != nullptr && broker.streams->has(account, {}, {});
}

}  // namespace pipit
