#include <doctest/doctest.h>

#include <string>

#include "pipit/options.h"
#include "server/config/config.h"
#include "server/config/config_mqtt_login.h"

using namespace pipit;

namespace {

std::string fault_in(const char* text) {
  const auto read = parse_options(text);
  return read.ok() ? std::string() : read.error().text;
}

}  // namespace

TEST_CASE("an mqtt block has the keys of nats-server, and limits of its own") {
  const auto read = parse_options(R"(
    mqtt { listen: "127.0.0.1:1883", ack_wait: "1m", max_inflight: 20, no_auth_user: joe
           consumer_auto_cleanup: "24h", max_queued_messages: 50, allow_system_topics: true }
    authorization { users: [ { user: joe, password: x } ] }
  )");
  REQUIRE(read.ok());
  const MqttOptions& mqtt = read.value().mqtt;
  CHECK(mqtt.host == "127.0.0.1");
  CHECK(mqtt.port == 1883);
  CHECK(mqtt.ack_wait_ns == 60 * kNsPerSecond);
  CHECK(mqtt.max_ack_pending == 20);
  CHECK(mqtt.consumer_inactive_threshold_ns == 24 * 3600 * kNsPerSecond);
  CHECK(mqtt.max_queued_messages == 50);
  CHECK(mqtt.allow_system_topics);
  CHECK(mqtt.authorization.no_auth_user == "joe");
}

TEST_CASE("faults in an mqtt block have their place") {
  CHECK(fault_in("mqtt { max_clients: 5 }") == "config:1:8: unknown field \"max_clients\"");
  CHECK(fault_in("mqtt { max_ack_pending: 70000 }") == "config:1:8: must be between 0 and 65535");
  CHECK(fault_in("mqtt: on").starts_with("config:1:1: expected a map, found a boolean"));
}

TEST_CASE("a program's mqtt_login cannot deny by an unknown template") {
  const auto count_errors = [](const char* rule, bool is_default) {
    Options options;
    options.mqtt.port = -1;
    MqttLogin& login = options.mqtt.mqtt_login;
    login.name = MqttLogin::Name::unchecked;
    (is_default ? login.default_permissions : login.users["lamp"]).publish.deny = {rule};
    ConfigFaults faults;
    validate_mqtt_logins(options, faults);
    return faults.errors.size();
  };
  for (const bool is_default : {true, false}) {
    CHECK(count_errors("a.{{name()}}", is_default) == 0);
    CHECK(count_errors("a.{{user()}}", is_default) == 1);
  }
}
