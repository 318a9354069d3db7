#include "server/client/service/discovery.h"

#include <algorithm>
#include <string_view>

#include "protocol/ascii.h"
#include "protocol/json_syntax.h"
#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"

namespace pipit {
namespace {

void write_service_metadata(proto::JsonWriter& json,
                            const std::map<std::string, std::string>& metadata) {
  json.key("metadata").begin_object();
  for (const auto& [key, value] : metadata) json.field(key, value);
  json.end_object();
}

// Opens the object of an answer, and writes the fields that all three answers have.
void begin_discovery_answer(proto::JsonWriter& json, std::string_view type,
                            const ServiceIdentity& service) {
  json.begin_object().field("type", type);
  json.field("name", service.name).field("id", service.id).field("version", service.version);
  write_service_metadata(json, service.metadata);
}

void begin_service_endpoint(proto::JsonWriter& json, const EndpointStats& endpoint) {
  json.begin_object().field("name", endpoint.name).field("subject", endpoint.subject);
  json.field("queue_group", endpoint.queue_group);
}

// The schema of the answer, which `nats micro` checks, requires an object. Only one whole object is
// inserted as it is, so that no text can break the answer.
void write_stats_data(proto::JsonWriter& json, std::string_view data) {
  if (data.empty()) return;
  const std::string_view value = proto::trimmed(data);
  const proto::JsonScan scan = proto::scan_json(value);
  json.key("data");
  if (value.starts_with('{') && scan.end == proto::JsonScan::End::value &&
      scan.size == value.size())
    json.raw(value);
  else
    json.begin_object().field("text", data).end_object();
}

}  // namespace

std::string ping_answer(const ServiceIdentity& service) {
  std::string text;
  proto::JsonWriter json(text);
  begin_discovery_answer(json, "io.nats.micro.v1.ping_response", service);
  json.end_object();
  return text;
}

std::string info_answer(const ServiceIdentity& service,
                        const std::vector<ServiceEndpoint>& endpoints) {
  std::string text;
  proto::JsonWriter json(text);
  begin_discovery_answer(json, "io.nats.micro.v1.info_response", service);
  json.field("description", service.description).key("endpoints").begin_array();
  for (const ServiceEndpoint& endpoint : endpoints) {
    begin_service_endpoint(json, endpoint.stats);
    write_service_metadata(json, endpoint.metadata);
    json.end_object();
  }
  json.end_array().end_object();
  return text;
}

std::string stats_answer(const ServiceIdentity& service,
                         const std::vector<ServiceEndpoint>& endpoints, int64_t started_ns) {
  std::string text;
  proto::JsonWriter json(text);
  begin_discovery_answer(json, "io.nats.micro.v1.stats_response", service);
  json.field("started", proto::format_unix_ns(started_ns)).key("endpoints").begin_array();
  for (const ServiceEndpoint& endpoint : endpoints) {
    const EndpointStats& stats = endpoint.stats;
    const auto total_ns = static_cast<uint64_t>(stats.processing_time.count());
    begin_service_endpoint(json, stats);
    json.field("num_requests", stats.requests).field("num_errors", stats.errors);
    json.field("last_error", stats.last_error).field("processing_time", total_ns);
    json.field("average_processing_time", total_ns / std::max<uint64_t>(stats.requests, 1));
    if (endpoint.stats_data != nullptr) write_stats_data(json, (*endpoint.stats_data)());
    json.end_object();
  }
  json.end_array().end_object();
  return text;
}

}  // namespace pipit
