// The header with the random id of a QoS 2 message. A linked server uses the id to drop a second copy of that message.
#pragma once
#include <cstddef>
#include <string_view>

namespace pipit::proto::mqtt {

inline constexpr std::string_view kIdHeader = "Nmqtt-Id";
inline constexpr size_t kIdLetters = 12;
inline constexpr size_t kIdLineBytes =
    kIdHeader.size() + kIdLetters + std::string_view(": \r\n").size();

}  // namespace pipit::proto::mqtt
