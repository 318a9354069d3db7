// WillMessage: what is published when a client has gone. MQTT 5 lets a will wait, for a client that is back soon: then its
// Session has it.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "server/buffers/held_message.h"

namespace pipit::mqtt {

struct WillMessage {
  std::string subject, reply, headers, payload;
  uint8_t qos = 0;
  bool retain = false;
  uint32_t delay_s = 0;
  std::optional<uint32_t> expiry_s;  // counts from when it is published
  // While it waits: when it is due, as Unix time for the record, and by the clock of the reactors.
  int64_t due_unix_ns = 0, due_ns = 0;

  // `now_s`: Unix time.
  HeldMessage message(int64_t now_s) const;
};

}  // namespace pipit::mqtt
