// Which bytes of a subject its receivers can read. Pure functions.
//
// Most clients, and nats-server on a link, split a protocol line at a carriage return (CR), so no subject on the wire may
// contain one. Some clients also split at other whitespace, or decode subjects as UTF-8. A subject is *portable* if every
// official client reads it as it was sent.
#pragma once
#include <string>
#include <string_view>

namespace pipit::proto {

inline bool has_carriage_return(std::string_view text) {
  return text.find('\r') != std::string_view::npos;
}

// True for valid UTF-8 without ASCII control characters.
bool is_portable_subject(std::string_view subject);
// The same, and without Unicode spaces or byte order marks, at which some clients split or trim a reply subject.
bool is_portable_reply(std::string_view reply);

// Replaces each CR that does not begin a CRLF with "%0D". `text` is a subject or a header block.
std::string with_escaped_returns(std::string_view text);
// Replaces each byte that is_portable_subject() refuses with "%XX".
std::string portable_subject(std::string_view subject);

}  // namespace pipit::proto
