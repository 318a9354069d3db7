// History: stored messages by subscribing, for the subjects of server/broker/served_subject.h. It needs no consumer, and
// stores nothing.
//
//   history.cc         the subscriptions of one reactor, and the stream that each of them reads (stream_choice.h)
//   history_source.h   sends the messages of one stream: first from the store, then as they are committed (stream_tail.h)
//   older_messages.h   answers the requests for scrolling back
#pragma once
#include <string_view>

namespace pipit {
class Reactor;
}

namespace pipit::rooms {

// The headers that the server puts first, in this order. The values of Pipit-Gap are "removed" and "reset".
//
// In a message for an event stream, all headers of the publisher follow. That stream also gets messages without a time,
// which are not stored: one for each gap, and one that names the position where new messages begin.
inline constexpr std::string_view kSequenceHeader = "Nats-Sequence",
                                  kTimeHeader = "Nats-Time-Stamp",
                                  kPreviousHeader = "Nats-Last-Sequence", kGapHeader = "Pipit-Gap",
                                  kStreamHeader = "Pipit-Stream";
// Why an event stream is refused for its permissions. Other causes mean that there is nothing to read.
inline constexpr std::string_view kNoRightToStream =
    "the stream is not in `history`, and the user may not publish to $JS.API.DIRECT.GET of it";
// The stream may still be that of another server or account.
inline constexpr std::string_view kNoSuchStream = "there is no such stream",
                                  kAccountWithoutJetStream = "the account has no JetStream";

// Before the reactor runs.
void serve_history(Reactor& reactor);

}  // namespace pipit::rooms
