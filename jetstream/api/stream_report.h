// How streams and what they use are reported, to clients and to monitoring: StreamInfo and its
// parts, field by field as nats-server prints them. Asks the store; any thread.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/config/settings.h"
#include "jetstream/setup/stream_setup.h"
#include "protocol/document_writer.h"
#include "protocol/json_writer.h"

namespace pipit::js {

struct Usage {
  uint64_t memory = 0, storage = 0;                    // bytes
  uint64_t reserved_memory = 0, reserved_storage = 0;  // of streams with max_bytes
  uint64_t streams = 0, consumers = 0, messages = 0;
};
void write_usage(proto::DocumentWriter& json, const Usage& usage);

struct StateDetails {
  std::vector<store::SequenceRange> deleted;               // from list_deleted()
  std::vector<std::pair<std::string, uint64_t>> subjects;  // and how many messages each has
  // How many subjects there are. Nothing: write_state() counts them, which may read many files.
  std::optional<uint64_t> subject_count;
};

// Empty, or why `memory_limit` leaves no room for StateDetails::deleted now. That counts as a refusal.
std::string check_room_for_deleted(const StreamSetup& stream);
Result<std::vector<store::SequenceRange>> list_deleted(const StreamSetup& stream);

// "state". Returns the ticket of that state.
store::Ticket write_state(proto::JsonWriter& json, const StreamSetup& stream,
                          const StateDetails* details);
// "config", "created", "state". `details` may be null; `server`: what responses about one stream
// add to its metadata.
enum class WithServer : bool { no, yes };
store::Ticket write_config_and_state(proto::JsonWriter& json, const Settings& settings,
                                     const StreamSetup& stream, WithServer server,
                                     const StateDetails* details = nullptr);

}  // namespace pipit::js
