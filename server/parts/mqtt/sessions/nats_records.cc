#include "server/parts/mqtt/sessions/nats_records.h"

#include <charconv>
#include <system_error>
#include <utility>

#include "protocol/base64.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/json_reader.h"
#include "protocol/subject.h"
#include "server/broker/mqtt_subjects.h"
#include "server/parts/mqtt/message_headers.h"

namespace pipit::mqtt {
namespace {

struct JsonRetained {
  std::string subject, topic;
  proto::JsonText message;
  uint64_t flags = 0;
};
constexpr proto::JsonField<JsonRetained> kJsonRetainedFields[] = {
    {"subject", [](proto::JsonReader& json, JsonRetained& r) { json.read(r.subject); }},
    {"topic", [](proto::JsonReader& json, JsonRetained& r) { json.read(r.topic); }},
    {"msg", [](proto::JsonReader& json, JsonRetained& r) { json.read(r.message); }},
    {"flags", [](proto::JsonReader& json, JsonRetained& r) { json.read(r.flags); }},
};
constexpr proto::JsonShape<JsonRetained> kJsonRetained{"mqttRetainedMsg", kJsonRetainedFields};

std::optional<uint16_t> whole_number(std::string_view text, int base) {
  uint16_t number = 0;
  const auto [end, status] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (status != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

// `flags`: the low four bits of the PUBLISH packet.
std::optional<RetainedRecord> with_flags(RetainedRecord record, uint64_t flags) {
  record.qos = static_cast<uint8_t>(flags >> 1 & 3);
  if (flags > 15 || record.qos > 2) return std::nullopt;
  return record;
}

std::optional<RetainedRecord> decoded(JsonRetained json) {
  const std::string_view text = json.message.text;
  auto payload = text.empty()            ? std::optional(std::string())
                 : text.starts_with('"') ? proto::base64_decode(text.substr(1, text.size() - 2))
                                         : std::nullopt;
  if (!payload || !proto::is_valid_literal(json.subject)) return std::nullopt;
  const bool deletes = payload->empty();
  return with_flags({deletes, 0, std::move(json.subject), std::move(*payload)}, json.flags);
}

}  // namespace

std::optional<RetainedRecord> read_retained_record(std::string_view headers,
                                                   std::string_view body) {
  const auto flags = proto::header_value(headers, kRetainedFlags);
  if (body.empty() || (flags && flags->starts_with('-'))) return RetainedRecord{.deletes = true};
  if (flags) return with_flags({}, whole_number(*flags, 16).value_or(UINT16_MAX));
  if (proto::header_value(headers, kRetainedTopic)) return std::nullopt;
  JsonRetained json;
  if (body.starts_with('{') && proto::read_json_request(body, false, json, kJsonRetained).empty() &&
      !json.subject.empty() && !json.topic.empty() && json.flags != 0)
    return decoded(std::move(json));
  return RetainedRecord{};
}

std::string own_received_headers(std::string_view headers) {
  constexpr std::string_view kBeforeMapping = "Nmqtt-Mapped";
  std::string own(headers);
  // The flags of the packet follow the QoS.
  if (const auto qos = proto::header_value(headers, kMqttQosHeader); qos && qos->size() == 2) {
    proto::set_header(own, kMqttQosHeader, qos->substr(0, 1));
    if (whole_number(qos->substr(1), 16).value_or(0) % 2 == 1) mark_retained(own);
  }
  // Pipit applies mappings when it publishes the message.
  if (const auto subject = proto::header_value(headers, kBeforeMapping)) {
    proto::remove_header(own, kBeforeMapping);
    proto::set_header(own, "Nmqtt-Subject", *subject);
  }
  return own;
}

uint16_t packet_id_to_release(std::string_view headers) {
  return whole_number(proto::header_value(headers, "Nmqtt-PubRel").value_or(""), 10).value_or(0);
}

}  // namespace pipit::mqtt
