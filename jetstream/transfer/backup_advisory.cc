#include "jetstream/transfer/backup_advisory.h"

#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"

namespace pipit::js {
namespace {

// Writes the fields that all backup advisories share, around the specific ones.
template <class Own>
Advisory backup_advisory(const Settings& settings, int64_t now_ns, const std::string& stream,
                         const char* subject, const char* kind, const Own& own,
                         std::string_view error = {}) {
  Advisory advisory;
  advisory.subject = std::string("$JS.EVENT.ADVISORY.STREAM.") + subject + '.' + stream;
  proto::JsonWriter json(advisory.json);
  json.begin_object().field("type", std::string("io.nats.jetstream.advisory.v1.") + kind);
  json.field("id", settings.new_id()).field("timestamp", proto::format_unix_ns(now_ns));
  json.field("stream", stream);
  own(json);
  json.key("client").begin_object().field("acc", settings.account);
  json.field("server", settings.server_name).end_object();
  if (!settings.domain.empty()) json.field("domain", settings.domain);
  if (!error.empty()) json.field("error", error);
  json.end_object();
  return advisory;
}

auto span_of(int64_t start_ns, int64_t end_ns) {
  return [=](proto::JsonWriter& json) {
    json.field("start", proto::format_unix_ns(start_ns));
    json.field("end", proto::format_unix_ns(end_ns));
  };
}

}  // namespace

Advisory snapshot_began(const Settings& settings, int64_t now_ns, const std::string& stream,
                        const ArchivedState& state) {
  return backup_advisory(
      settings, now_ns, stream, "SNAPSHOT_CREATE", "snapshot_create",
      [&](proto::JsonWriter& json) { write_archived_state(json.key("state"), state); });
}

Advisory snapshot_ended(const Settings& settings, int64_t start_ns, int64_t now_ns,
                        const std::string& stream, std::string_view error) {
  return backup_advisory(settings, now_ns, stream, "SNAPSHOT_COMPLETE", "snapshot_complete",
                         span_of(start_ns, now_ns), error);
}

Advisory restore_began(const Settings& settings, int64_t now_ns, const std::string& stream) {
  return backup_advisory(settings, now_ns, stream, "RESTORE_CREATE", "restore_create",
                         [](proto::JsonWriter&) {});
}

Advisory restore_ended(const Settings& settings, int64_t start_ns, int64_t now_ns,
                       const std::string& stream, uint64_t bytes) {
  return backup_advisory(settings, now_ns, stream, "RESTORE_COMPLETE", "restore_complete",
                         [&](proto::JsonWriter& json) {
                           span_of(start_ns, now_ns)(json);
                           json.field("bytes", bytes);
                         });
}

}  // namespace pipit::js
