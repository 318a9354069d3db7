// Finds the names of the clients that read from each consumer.
#pragma once
#include <functional>

#include "server/parts/monitor/stream_samples.h"

namespace pipit {

struct Broker;
namespace mqtt {
class SessionReports;
}

// [reactor 0] Fills in ConsumerSample::readers of `store.behind`, and calls `then` on reactor 0, now or later. It is
// never called if the server stops first.
void name_readers(Broker& broker, StoreSample store, std::function<void(StoreSample)> then);

// [not a reactor] Fills in ConsumerSample::mqtt_client and ::is_absent of `store.behind`.
void name_sessions(const mqtt::SessionReports& service, StoreSample& store);

}  // namespace pipit
