// A message's id (Nats-Msg-Id) is scoped to its sender (Pipit-User). Pure functions.
//
// A stream of this server remembers both. nats-server knows only ids, so on the way to a hub with `rooms` the id 7 of
// login#ann becomes the scoped id "9:login#ann:7": the length of the identity, the identity, and the id.
#pragma once
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::proto {

inline constexpr size_t kMaxScopedHeaderBytes = size_t{1} << 20;

// The value of Pipit-User; empty: the message has no sender.
std::string_view sender_in(std::string_view headers);

// Returns the id with its sender's scope. Without a sender it is unchanged, unless it looks scoped.
std::string scoped_id(std::string_view sender, std::string_view id);

// Returns the block with scoped ids in Nats-Msg-Id and Nats-Expected-Last-Msg-Id, or nullopt if it
// needs no change. An empty result means that it would exceed kMaxScopedHeaderBytes, and the
// message must not be sent.
std::optional<std::string> with_scoped_ids(std::string_view headers);
// Reverses with_scoped_ids() for the message's own sender. Nats-Expected-Last-Msg-Id changes only `with_expected`.
std::optional<std::string> with_plain_ids(std::string_view headers, bool with_expected);

}  // namespace pipit::proto
