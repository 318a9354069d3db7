#include "protocol/jetstream/pub_ack_text.h"

#include <algorithm>
#include <charconv>

namespace pipit::js {
namespace {

// Returns the text from a member's value on, or an empty view. nats-server writes a space after
// some colons.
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

uint64_t number_behind_key(std::string_view text, std::string_view key) {
  const std::string_view value = behind_key(text, key);
  uint64_t number = 0;
  std::from_chars(value.data(), value.data() + value.size(), number);
  return number;
}

}  // namespace

PubAckText scan_pub_ack(std::string_view text) {
  PubAckText ack;
  if (!text.starts_with('{')) return ack;
  ack.stream = string_behind_key(text, R"("stream":)");
  ack.error = read_api_error(text);
  ack.seq = number_behind_key(text, R"("seq":)");
  ack.is_duplicate = behind_key(text, R"("duplicate":)").starts_with("true");
  return ack;
}

std::string_view scan_pub_ack_domain(std::string_view text) {
  return string_behind_key(text, R"("domain":)");
}

BatchProgress scan_batch_progress(std::string_view text) {
  using Kind = BatchProgress::Kind;
  if (!text.starts_with('{')) return {};
  const std::string_view type = string_behind_key(text, R"("type":)");
  if (type == "ack" && number_behind_key(text, R"("msgs":)") > 0)
    return {Kind::ack, number_behind_key(text, R"("seq":)")};
  if (type == "err") return {Kind::error};
  if (const uint64_t expected = number_behind_key(text, R"("last_seq":)");
      type == "gap" && expected > 0)
    return {Kind::gap, expected - 1};
  if (string_behind_key(text, R"("batch":)").empty() ||
      string_behind_key(text, R"("stream":)").empty())
    return {};
  return {Kind::end, number_behind_key(text, R"("count":)")};
}

}  // namespace pipit::js
