// Converts the streams that a nats-server has made for MQTT to what Pipit needs, before they are loaded (load.h):
//
//   $MQTT_sess    with a domain, it takes only subjects that name the domain
//   $MQTT_rmsgs   of 2.9, it has all records under one subject; and nats-server has consumers there
//   $MQTT_qos2in  it refuses a record that replaces another one
//   $MQTT_msgs    it has the server's default limit of consumers, and so has $MQTT_out
//
// Other settings are unchanged. Each step is idempotent, so the process may stop at any time.
// Failures and unknown formats are logged, and that stream is used unconverted.
#pragma once
#include <cstdint>
#include <functional>
#include <string_view>

namespace pipit {
class JsApiClient;
}

namespace pipit::mqtt {

class Records;

// nats-server keeps the PUBREL packets that it has to send in this stream, under these subjects and the hash of the client id.
inline constexpr std::string_view kPubrelStream = "$MQTT_out",
                                  kPubrelSubjects = "$MQTT.out.pubrel.";
// Without its own consumer limit, a stream gets the server's default, which may be below the number
// of sessions.
inline constexpr int64_t kMaxSessionConsumers = 1'000'000;

// [the reactor of `api`, not inside a delivery] Calls `done` there, perhaps before it returns, unless the server stops.
void convert_nats_streams(JsApiClient& api, const Records& records, std::function<void()> done);

// Logs that the record under `subject` is not used.
void log_unknown_record(const JsApiClient& api, std::string_view subject, uint64_t seq);

}  // namespace pipit::mqtt
