// The permit checks that JetStream calls (protocol/permit.h). Any thread; `broker` must have its
// Logins.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "protocol/permit.h"
#include "server/auth/history_allowance.h"

namespace pipit {

struct Broker;

// Whether the user could start this schedule now. A configured user needs no connection for that. The rights of any other user
// are known only from its login, so its schedules wait while it is absent.
bool may_run_schedule(const Broker& broker, const proto::Permit& permit, std::string_view source);

// These two count one message for the permit's payer, and return the nanoseconds that the next such message has to wait.
// A redelivery, or what a schedule sends:
int64_t charge_repeat(const Broker& broker, const proto::Permit& permit, size_t bytes);
// Charges for a stored message, which is the last of `range`. See HistoryAllowance.
int64_t charge_history(const Broker& broker, const proto::Permit& permit, const HistoryRange& range,
                       size_t bytes);

}  // namespace pipit
