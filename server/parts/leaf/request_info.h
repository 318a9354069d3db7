// The header `Nats-Request-Info`, which identifies the requester to a service.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace pipit {

// Another server may name any account as that of the client. Returns the header block with `account` in its place, or
// nothing if the block names no other account.
std::optional<std::string> bind_request_info(std::string_view headers, std::string_view account);

}  // namespace pipit
