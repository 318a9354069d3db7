// The header that tells a message with QoS 2 from equal ones. A linked server recognises its second copy by it.
#pragma once
#include <cstddef>
#include <string_view>

namespace pipit::proto::mqtt {

inline constexpr std::string_view kIdHeader = "Nmqtt-Id";
inline constexpr size_t kIdLetters = 12;
inline constexpr size_t kIdLineBytes =
    kIdHeader.size() + kIdLetters + std::string_view(": \r\n").size();

}  // namespace pipit::proto::mqtt
