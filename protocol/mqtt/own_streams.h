// The settings of the streams in which MQTT stores its state, in the order of their creation. Pure.
#pragma once
#include <string_view>

#include "protocol/mqtt/queue_name.h"

namespace pipit::mqtt {

struct OwnStream {
  std::string_view name, subjects;
  bool by_interest;  // otherwise it keeps one message for each subject
};
inline constexpr OwnStream kOwnStreams[] = {{kSessionStream, "$MQTT.sess.>", false},
                                            {kRetainedStream, "$MQTT.rmsgs.>", false},
                                            {kReceivedStream, "$MQTT.qos2.in.>", false},
                                            {kQueueStream, "$MQTT.msgs.>", true}};

}  // namespace pipit::mqtt
