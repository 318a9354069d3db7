#include "server/parts/monitor/monitor_fronts.h"

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "server/broker/broker.h"
#include "server/broker/interfaces/front_service.h"

namespace pipit {
namespace {

using fronts::FrontStatus;

std::vector<FrontStatus> front_statuses(const Broker& broker) {
  return broker.fronts == nullptr ? std::vector<FrontStatus>() : broker.fronts->statuses();
}

std::string_view name_of_line(fronts::Line line) {
  if (line == fronts::Line::up) return "up";
  return line == fronts::Line::down ? "down" : "stalled";
}

}  // namespace

void judge_fronts(const Broker& broker, bool failing, std::vector<HealthReason>& reasons) {
  using Kind = HealthReason::Kind;
  for (const FrontStatus& status : front_statuses(broker))
    for (const fronts::Trouble& trouble : status.troubles) {
      if (trouble.fails_health != failing) continue;
      HealthReason reason{
          failing ? Kind::front_not_ready : Kind::front, trouble.text, status.account, {}};
      reason.what = trouble.text;
      reason.more = trouble.more;
      reason.todo = trouble.todo;
      reason.show = HealthReason::Show::links;
      reasons.push_back(std::move(reason));
    }
}

void write_fronts(proto::JsonWriter& json, const Broker& broker) {
  json.key("fronts").begin_array();
  for (const FrontStatus& status : front_statuses(broker)) {
    json.begin_object().field("name", status.name).field("account", status.account);
    json.field("is_own", true).field("state", name_of_line(status.line));
    json.field("lag", status.lag()).field("bans_revision", status.revision);
    json.key("copies").begin_array();
    for (const fronts::CopyStatus& copy : status.copies) {
      json.begin_object().field("name", copy.stream).field("lag", copy.lag);
      json.field("is_complete", copy.is_complete).field("compared", copy.compared_ns / kNsPerMs);
      json.end_object();
    }
    json.end_array().end_object();
    for (const fronts::OtherFront& other : status.others) {
      json.begin_object().field("name", other.name).field("account", status.account);
      json.field("state", std::string_view(other.is_alive ? "up" : "silent"));
      json.field("lag", other.lag).field("bans_revision", other.revision);
      json.field("heard", broker.wall_ns(Instant(other.heard_ns)) / kNsPerMs).end_object();
    }
  }
  json.end_array();
}

void write_front_metrics(MetricWriter& out, std::string_view labels, const Broker& broker) {
  const std::vector<FrontStatus> all = front_statuses(broker);
  if (all.empty()) return;
  const auto write = [&](const char* name, const char* help,
                         uint64_t (*value)(const FrontStatus&)) {
    out.begin("pipit", "front", name, help, MetricType::gauge);
    for (const FrontStatus& status : all)
      out.sample(metric_labels(labels, {{"account", status.account}}), value(status));
  };
  write("line_up", "1 if the hub answers, so that the lag is current",
        [](const FrontStatus& status) -> uint64_t {
          return status.line == fronts::Line::up ? 1 : 0;
        });
  write("others_alive", "Other front-end servers that are alive", [](const FrontStatus& status) {
    uint64_t alive = 0;
    for (const fronts::OtherFront& other : status.others) alive += other.is_alive ? 1 : 0;
    return alive;
  });
  write("lag_messages", "Messages and bans of the hub that this front-end server lacks",
        [](const FrontStatus& status) { return status.lag(); });
}

}  // namespace pipit
