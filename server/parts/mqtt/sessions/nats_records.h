// The forms in which versions of nats-server store MQTT's messages, where they differ from Pipit's own (records.h). Pure.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::mqtt {

inline constexpr std::string_view kRetainedTopic = "Nmqtt-RTopic", kRetainedFlags = "Nmqtt-RFlags",
                                  kRetainedOrigin = "Nmqtt-ROrigin",
                                  kRetainedSource = "Nmqtt-RSource";

// The contents of a record in $MQTT_rmsgs.
struct RetainedRecord {
  bool deletes = false;
  uint8_t qos = 0;
  // Set only for the JSON records of nats-server 2.9 and 2.10. Otherwise use the message's own
  // subject and body.
  std::string subject = {}, payload = {};
};
// A body that is not a record and has no MQTT headers is treated as a payload from a NATS client.
// Returns nullopt for an unknown format.
std::optional<RetainedRecord> read_retained_record(std::string_view headers, std::string_view body);

// Converts the headers of a record in $MQTT_qos2in to Pipit's format, if they need it.
std::string own_received_headers(std::string_view headers);

// The packet id of a message in $MQTT_out, for which the server has to send PUBREL. 0: it has an unknown form.
uint16_t packet_id_to_release(std::string_view headers);

}  // namespace pipit::mqtt
