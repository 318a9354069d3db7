// What monitoring says of JetStream: /jsz and its part of /varz. With nats-server's
// field names and order. On the reactor that serves monitoring; asks the store.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"
#include "protocol/document_writer.h"
#include "server/monitor/monitor_json.h"

namespace pipit {

void write_jsz(PageText& page, const MonitorInput& in, const MonitorQuery& query);
// The same for query.account alone.
void write_account_jsz(PageText& page, const MonitorInput& in, const MonitorQuery& query);
// The value of varz's "jetstream".
void write_jetstream_varz(proto::DocumentWriter& json, const MonitorInput& in);

// What write_jsz() says of consumers, and how many subjects streams have, if `query` wants to know. `then` is called by another thread, or
// at once with nothing.
using ConsumerDetailsRef = std::shared_ptr<const ConsumerDetails>;
void ask_consumers(const Broker& broker, const MonitorQuery& query,
                   std::function<void(ConsumerDetailsRef)> then);

// [any thread] Why messages cannot be stored now; nullopt: they can.
std::optional<Error> store_fault(const Broker& broker);
// [any thread] Streams that the start could not open.
struct StreamOfAccount {
  std::string account, stream, why;
};
std::vector<StreamOfAccount> unopened_streams(const Broker& broker);

}  // namespace pipit
