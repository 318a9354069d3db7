#include "jetstream/transfer/archived_state.h"

#include <optional>

#include "jetstream/archive/byte_stream.h"
#include "jetstream/config/stream_config_json.h"
#include "protocol/json_reader.h"
#include "protocol/rfc3339.h"

namespace pipit::js {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;

void read_unix_ns(JsonReader& json, int64_t& out) {
  std::optional<proto::Timestamp> time;
  read_timestamp(json, time);
  if (time && time->seconds > 0) out = time->unix_ns();
}

constexpr JsonField<ArchivedState> kStateFields[] = {
    {"messages", [](JsonReader& json, ArchivedState& s) { json.read(s.messages); }},
    {"bytes", [](JsonReader& json, ArchivedState& s) { json.read(s.bytes); }},
    {"first_seq", [](JsonReader& json, ArchivedState& s) { json.read(s.first_seq); }},
    {"last_seq", [](JsonReader& json, ArchivedState& s) { json.read(s.last_seq); }},
    {"consumer_count", [](JsonReader& json, ArchivedState& s) { json.read(s.consumers); }},
    {"moved", [](JsonReader& json, ArchivedState& s) { json.read(s.is_moved); }},
    {"last_ts", [](JsonReader& json, ArchivedState& s) { read_unix_ns(json, s.last_ts_ns); }},
    {"created", [](JsonReader& json, ArchivedState& s) { read_unix_ns(json, s.created_ns); }},
};
constexpr JsonShape<ArchivedState> kState{"StreamState", kStateFields};

bool is_possible(const ArchivedState& state) {
  if (state.first_seq == 0) return state.last_seq == 0 && state.messages == 0;
  if (state.first_seq > state.last_seq)
    return state.first_seq - 1 == state.last_seq && state.messages == 0;
  return state.messages <= state.last_seq - state.first_seq + 1;
}

}  // namespace

void write_archived_state(proto::JsonWriter& json, const ArchivedState& state) {
  json.begin_object();
  json.field("messages", state.messages).field("bytes", state.bytes);
  json.field("first_seq", state.first_seq)
      .field("first_ts", proto::format_unix_ns(state.first_ts_ns));
  json.field("last_seq", state.last_seq).field("last_ts", proto::format_unix_ns(state.last_ts_ns));
  if (state.subjects > 0) json.field("num_subjects", state.subjects);
  const uint64_t gone =
      state.messages > 0 ? state.last_seq - state.first_seq + 1 - state.messages : 0;
  if (gone > 0) json.field("num_deleted", gone);
  json.field("consumer_count", state.consumers);
  if (state.created_ns != 0) json.field("created", proto::format_unix_ns(state.created_ns));
  if (state.is_moved) json.field("moved", true);
  json.end_object();
}

Result<ArchivedState> read_archived_state(std::string_view text) {
  const proto::JsonScan scan = proto::scan_json(text);
  if (scan.end != proto::JsonScan::End::value)
    return archive::archive_fault("the state of the stream is not valid JSON");
  ArchivedState state;
  JsonReader reader(text.substr(0, scan.size), false);
  reader.read(state, kState);
  if (!reader.fault().empty())
    return archive::archive_fault("the state of the stream: " + reader.fault());
  if (!is_possible(state)) return archive::archive_fault("the state of the stream is inconsistent");
  return state;
}

}  // namespace pipit::js
