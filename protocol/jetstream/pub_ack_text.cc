#include "protocol/jetstream/pub_ack_text.h"

#include <algorithm>
#include <charconv>

namespace pipit::js {
namespace {

// The text from the value of a member on; empty: there is none. nats-server writes a space behind some colons.
std::string_view behind_key(std::string_view text, std::string_view key) {
  const size_t at = text.find(key);
  if (at == text.npos) return {};
  text.remove_prefix(at + key.size());
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  return text;
}

std::string_view string_behind_key(std::string_view text, std::string_view key) {
  const std::string_view value = behind_key(text, key);
  return value.starts_with('"') ? value.substr(1, value.find('"', 1) - 1) : std::string_view();
}

}  // namespace

PubAckText scan_pub_ack(std::string_view text) {
  PubAckText ack;
  if (!text.starts_with('{')) return ack;
  ack.stream = string_behind_key(text, R"("stream":)");
  ack.error = read_api_error(text);
  const std::string_view seq = behind_key(text, R"("seq":)");
  std::from_chars(seq.data(), seq.data() + seq.size(), ack.seq);
  ack.is_duplicate = behind_key(text, R"("duplicate":)").starts_with("true");
  return ack;
}

}  // namespace pipit::js
