#include "server/fronts/history/copy_store.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "jetstream/config/stream_config_json.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/json_writer.h"
#include "server/client/js_api/stream_records.h"
#include "server/fronts/history/copy_config.h"
#include "server/jetstream_host/setup/stream_requests.h"

namespace pipit::fronts {
namespace {

constexpr size_t kMaxHoles = 100'000;

Error copy_fault(std::string text) { return {Errc::invalid_argument, 0, "rooms", std::move(text)}; }

// `stream` has the defaults of the API, which `wanted` lacks.
bool is_configured_as(const js::StreamConfig& stream, const js::StreamConfig& wanted) {
  const auto settings = [](const js::StreamConfig& config) {
    js::StreamConfig plain = copy_config(config, 0, ".", false);
    for (int64_t* const limit : {&plain.max_msgs, &plain.max_bytes, &plain.max_msgs_per_subject})
      if (*limit <= 0) *limit = -1;
    plain.metadata = config.metadata;
    return plain;
  };
  return js::same_stream(settings(stream), settings(wanted));
}

Result<js::SetupRef> configure_copy(js::Manager& manager, const js::StreamConfig& wanted) {
  js::SetupRef stream = manager.catalogue().find(wanted.name);
  if (stream != nullptr && is_configured_as(stream->config, wanted)) return stream;
  std::string body;
  proto::JsonWriter json(body);
  js::write_stream_config(json, wanted);
  PIPIT_TRY(create_or_update_stream(manager, wanted.name, body));
  return manager.catalogue().find(wanted.name);
}

Result<uint64_t> count_through(const js::StreamSetup& stream, uint64_t last_seq) {
  const auto snapshot = stream.store->snapshot(stream.id);
  if (!snapshot) return snapshot.error();
  const auto all = snapshot.value()->count({}, 1),
             later = snapshot.value()->count({}, last_seq + 1);
  if (!all) return all.error();
  if (!later) return later.error();
  return all.value() - later.value();
}

}  // namespace

Result<CopyState> settle_copy(js::Manager& manager, const OriginInfo& origin,
                              const std::string& hub_api, uint64_t complete_at) {
  if (origin.config.retention != js::Retention::limits)
    return copy_fault("its retention is not `limits`, so a copy would consume its messages");
  const auto config = [&](bool is_complete) {
    return copy_config(origin.config, origin.created_ns, hub_api, is_complete);
  };
  CopyState copy;
  if (const js::SetupRef old = manager.catalogue().find(origin.config.name)) {
    if (origin_created_ns(old->config) == 0)
      return copy_fault(
          "this server has a stream of that name, which it has not made as a copy; "
          "delete that stream, or declare it in `streams`");
    // An update can neither change the mirror nor allow purges again.
    if (origin_created_ns(old->config) == origin.created_ns &&
        old->config.mirror == config(false).mirror &&
        !(old->config.deny_purge && origin.config.allow_rollup))
      copy.is_complete = is_complete_copy(old->config);
    else
      PIPIT_TRY(delete_copy(manager, origin.config.name));
  }
  const auto configured = configure_copy(manager, config(copy.is_complete));
  if (!configured) return configured.error();
  const js::SetupRef& stream = configured.value();
  const auto state = stream->store->state(stream->id);
  if (!state) return state.error();
  copy.first_seq = state.value().first_seq;
  copy.last_seq = state.value().committed_seq;
  if (state.value().messages > 0 && state.value().first_seq < origin.counts.first_seq)
    PIPIT_TRY(manager.remove_messages(stream, {{1, origin.counts.first_seq - 1}}));
  if (origin.counts.deleted() > 0) {
    const auto count = count_through(*stream, origin.counts.last_seq);
    if (!count) return count.error();
    copy.messages = count.value();
  }
  if (!copy.is_complete && copy.last_seq >= complete_at) {
    if (const auto marked = configure_copy(manager, config(true)); !marked) return marked.error();
    copy.is_complete = true;
  }
  return copy;
}

Result<void> delete_from_copy(js::Manager& manager, const std::string& name, int64_t created_ns,
                              const SequenceRanges& ranges) {
  const js::SetupRef stream = manager.catalogue().find(name);
  if (stream == nullptr || origin_created_ns(stream->config) != created_ns) return {};
  // The hub lists the same deletions again and again.
  const Result<SequenceRanges> holes = stream->store->deleted(stream->id, kMaxHoles);
  if (!holes) return holes.error();
  SequenceRanges news;
  auto hole = holes.value().begin();
  for (const js::store::SequenceRange& range : ranges) {
    while (hole != holes.value().end() && hole->last < range.last) ++hole;
    if (hole == holes.value().end() || hole->first > range.first) news.push_back(range);
  }
  return manager.remove_messages(stream, news);
}

Result<void> delete_copy(js::Manager& manager, const std::string& name) {
  const js::SetupRef stream = manager.catalogue().find(name);
  if (stream == nullptr || origin_created_ns(stream->config) == 0) return {};
  return read_success(manager.execute_here(js::api::delete_stream(name)), "rooms");
}

}  // namespace pipit::fronts
