#include "server/broker/server_stamp.h"

#include <memory>
#include <string>

#include "protocol/rfc3339.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"

namespace pipit {
namespace {

constexpr int kHasJetStream = 1;

void write_names(proto::JsonWriter& json, const Broker& broker, const Settings& settings) {
  json.begin_object().field("name", settings.tcp_info.server_name);
  json.field("host", settings.tcp_info.host).field("id", broker.server_id);
}

}  // namespace

void ServerStamp::write_identity(proto::JsonWriter& json) const {
  write_names(json, broker_, *broker_.settings());
  json.end_object();
}

void ServerStamp::write(proto::JsonWriter& json) {
  const std::shared_ptr<const Settings> settings = broker_.settings();
  const Options& options = settings->options;
  write_names(json, broker_, *settings);
  if (!options.cluster_name.empty()) json.field("cluster", options.cluster_name);
  if (!settings->tcp_info.domain.empty()) json.field("domain", settings->tcp_info.domain);
  json.field("ver", settings->tcp_info.version);
  if (!options.server_tags.empty()) {
    json.key("tags").begin_array();
    for (const std::string& tag : options.server_tags) json.value(tag);
    json.end_array();
  }
  if (!options.server_metadata.empty()) {
    json.key("metadata").begin_object();
    for (const auto& [key, value] : options.server_metadata) json.field(key, value);
    json.end_object();
  }
  const bool jetstream = broker_.jetstream != nullptr;
  json.field("jetstream", jetstream).field("flags", jetstream ? kHasJetStream : 0);
  json.field("seq", ++seq_);
  json.field("time", proto::format_unix_ns(broker_.wall_ns(broker_.reactors[0]->now())));
  json.end_object();
}

std::string ServerStamp::begin_event(std::string_view type) {
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object().field("type", "io.nats.server.advisory.v1." + std::string(type));
  json.field("id", make_unique_id());
  json.field("timestamp", proto::format_unix_ns(broker_.wall_ns(broker_.reactors[0]->now())));
  write(json.key("server"));
  return text += ',';
}

}  // namespace pipit
