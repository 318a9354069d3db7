// How JetStream tells an outbox that a repair has restored some of its messages.
#pragma once

namespace pipit::js {

// A metadata key of the outbox's consumer. Its value is the last restored sequence.
inline constexpr const char* kOutboxRestoredKey = "_pipit.restored";

}  // namespace pipit::js
