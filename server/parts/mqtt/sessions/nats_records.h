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

// What a message of $MQTT_rmsgs says.
struct RetainedRecord {
  bool deletes = false;
  uint8_t qos = 0;
  // Only of the JSON records that 2.9 and 2.10 write. Otherwise the subject and the body of the message are these.
  std::string subject = {}, payload = {};
};
// A body that is no record and has none of MQTT's headers is a payload that a NATS client has published.
// Nothing: it has an unknown form.
std::optional<RetainedRecord> read_retained_record(std::string_view headers, std::string_view body);

// Gives the headers of a message in $MQTT_qos2in the form that Pipit writes. Others stay as they are.
std::string own_received_headers(std::string_view headers);

// The packet id of a message in $MQTT_out, for which the server has to send PUBREL. 0: it has an unknown form.
uint16_t packet_id_to_release(std::string_view headers);

}  // namespace pipit::mqtt
