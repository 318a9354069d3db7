// Converts between MQTT topics and NATS subjects.
//
//   topic           subject           rule
//   a/b             a.b               levels are tokens
//   /a  a//b  /     /.a  a./.b  /./   an empty level is the token "/"
//   192.168.1.7     192//168//1//7    a dot is "//"
//   living room     living/_room      a blank is "/_"
//   a/*             a./*              a level that would be a wildcard of NATS
//   x/y%2Fz         x.y/z             tokens that no rule above makes are levels with %XX in them
//
// The first three rules are those of nats-server. Every subject that a message can have, except "/", has a topic of its
// own, and every topic a subject, so that a message keeps its name in both directions.
//
// As with Mosquitto, a control character in a topic, property or name closes the connection. A tab or line break in a filter
// only makes that filter invalid. A control character in the subject of a NATS client reaches MQTT clients as %XX.
#pragma once
#include <string>
#include <string_view>

namespace pipit::proto::mqtt {

// True for a valid PUBLISH topic: not empty, and without wildcards.
bool is_valid_topic(std::string_view topic);
// True for a valid SUBSCRIBE filter: '+' is a whole level, and '#' is the last level.
bool is_valid_filter(std::string_view filter);

// True if the conversion only exchanges '/' and '.'. False for most filters.
bool is_simple_topic(std::string_view topic);
bool is_simple_subject(std::string_view subject);

// Converts a valid topic to a subject.
std::string subject_of_topic(std::string_view topic);
// Converts the subject of a published message to a topic.
std::string topic_of_subject(std::string_view subject);
// '+' becomes '*', a last '#' becomes '>'. For a filter that is_valid_filter().
std::string pattern_of_filter(std::string_view filter);
// Reverses pattern_of_filter().
std::string filter_of_pattern(std::string_view pattern);

}  // namespace pipit::proto::mqtt
