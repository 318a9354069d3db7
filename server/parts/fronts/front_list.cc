#include "server/parts/fronts/front_list.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/json_reader.h"
#include "protocol/json_writer.h"
#include "protocol/subject.h"

namespace pipit::fronts {
namespace {

constexpr proto::JsonField<Heartbeat> kHeartbeatFields[] = {
    {"name", [](proto::JsonReader& json, Heartbeat& out) { json.read(out.name); }},
    {"run", [](proto::JsonReader& json, Heartbeat& out) { json.read(out.run); }},
    {"revision", [](proto::JsonReader& json, Heartbeat& out) { json.read(out.revision); }},
    {"bucket", [](proto::JsonReader& json, Heartbeat& out) { json.read(out.bucket); }},
    {"lag", [](proto::JsonReader& json, Heartbeat& out) { json.read(out.lag); }},
    {"asks", [](proto::JsonReader& json, Heartbeat& out) { json.read(out.asks); }}};
constexpr proto::JsonShape<Heartbeat> kHeartbeatShape{"Heartbeat", kHeartbeatFields};

}  // namespace

std::optional<Heartbeat> Heartbeat::read(std::string_view json) {
  constexpr size_t kMaxBytes = 2048;
  Heartbeat out;
  if (json.size() > kMaxBytes ||
      !proto::read_json_request(json, false, out, kHeartbeatShape).empty() || out.name.empty() ||
      !proto::is_valid_literal(out.run) || out.run.find('.') != std::string::npos)
    return std::nullopt;
  return out;
}

std::string Heartbeat::write() const {
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object().field("name", name).field("run", run);
  json.field("bucket", bucket).field("revision", revision).field("lag", lag);
  if (asks) json.field("asks", true);
  json.end_object();
  return text;
}

const OtherFront* FrontList::find(std::string_view run) const {
  const auto found = std::ranges::find(all_, run, &OtherFront::run);
  return found == all_.end() ? nullptr : &*found;
}

// Only a run that was not known replaces others. So two servers of one name do not replace each other again and again.
std::vector<OtherFront> FrontList::hear(const Heartbeat& heartbeat, int64_t now_ns) {
  std::vector<OtherFront> changed;
  auto known = std::ranges::find(all_, heartbeat.run, &OtherFront::run);
  if (known == all_.end()) {
    if (all_.size() >= kMaxFronts)
      std::erase_if(all_, [](const auto& each) { return !each.is_alive; });
    if (all_.size() >= kMaxFronts) return changed;
    for (OtherFront& each : all_) {
      if (each.name != heartbeat.name) continue;
      each.is_replaced = true;
      if (std::exchange(each.is_alive, false)) changed.push_back(each);
    }
    known =
        all_.insert(all_.end(), {.name = heartbeat.name, .run = heartbeat.run, .is_alive = false});
  }
  known->revision = heartbeat.revision;
  known->bucket = heartbeat.bucket;
  known->lag = heartbeat.lag;
  known->heard_ns = now_ns;
  known->is_replaced = false;
  if (!std::exchange(known->is_alive, true)) changed.push_back(*known);
  return changed;
}

std::vector<OtherFront> FrontList::expire(const PeerTime& time, int64_t now_ns,
                                          int64_t silent_for_ns, int64_t forget_before_ns) {
  std::vector<OtherFront> changed;
  for (OtherFront& each : all_)
    if (now_ns > time.deadline_ns({each.heard_ns, silent_for_ns}) &&
        std::exchange(each.is_alive, false))
      changed.push_back(each);
  std::erase_if(all_, [&](const OtherFront& each) {
    return !each.is_alive && each.heard_ns < forget_before_ns;
  });
  return changed;
}

}  // namespace pipit::fronts
