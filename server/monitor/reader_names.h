// Finds out which clients read for a consumer.
#pragma once
#include <functional>

#include "server/monitor/stream_figures.h"

namespace pipit {

struct Broker;
namespace mqtt {
class SessionReports;
}

// [reactor 0] Fills in ConsumerFigures::readers of `store.behind`, and calls `then` on reactor 0, now or later. It is
// never called if the server stops first.
void name_readers(Broker& broker, StoreFigures store, std::function<void(StoreFigures)> then);

// [not a reactor] Fills in ConsumerFigures::mqtt_client and ::is_absent of `store.behind`.
void name_sessions(const mqtt::SessionReports& service, StoreFigures& store);

}  // namespace pipit
