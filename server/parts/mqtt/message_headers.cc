#include "server/parts/mqtt/message_headers.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <span>

#include "protocol/ascii.h"
#include "protocol/base64.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/mqtt/message_id.h"
#include "protocol/mqtt/topics.h"
#include "protocol/sender_headers.h"
#include "protocol/subject.h"
#include "server/broker/mqtt_subjects.h"
#include "server/buffers/content_hash.h"
#include "server/crypto/identity.h"
#include "transport/loop.h"

namespace pipit::mqtt {
namespace {

using proto::mqtt::kIdHeader;
using proto::mqtt::Property;

constexpr std::array<std::string_view, 3> kPlain = {"NATS/1.0\r\nNmqtt-Pub: 0\r\n\r\n",
                                                    "NATS/1.0\r\nNmqtt-Pub: 1\r\n\r\n",
                                                    "NATS/1.0\r\nNmqtt-Pub: 2\r\n\r\n"};
constexpr std::string_view kPub = kMqttQosHeader, kContentType = "Content-Type",
                           kCorrelation = "Nmqtt-Correlation", kExpires = "Nmqtt-Expires",
                           kTextMark = "Nmqtt-Text", kUserText = "Nmqtt-User",
                           kRetain = "Nmqtt-Retain", kMissed = "Nmqtt-Missed",
                           kResponse = "Nmqtt-Response", kOwnPrefix = "Nmqtt-",
                           kKeptPrefix = "Nmqtt-Kept-", kSender = "Nmqtt-From",
                           kGroup = "Nmqtt-Group", kExactType = "Nmqtt-Type";
// As headers, these would let a device make the server publish to any subject, including system
// subjects.
constexpr std::string_view kTracePrefix = "Nats-Trace-";

bool is_plain(std::string_view headers) {
  return headers.empty() || std::ranges::find(kPlain, headers) != kPlain.end();
}

// Replaces the prefix `from` with `to` in each header line.
void rename_lines(std::string& headers, std::string_view from, std::string_view to) {
  const std::string begin = "\n" + std::string(from);
  std::string renamed;
  size_t copied = 0;
  for (size_t at = headers.find(begin); at != headers.npos; at = headers.find(begin, copied)) {
    renamed.append(headers, copied, at + 1 - copied).append(to);
    copied = at + begin.size();
  }
  headers.replace(0, copied, renamed);
}

// What a reader gets of a header's value.
std::string_view read_back(std::string_view value) {
  while (!value.empty() && (value.front() == ' ' || value.front() == '\t')) value.remove_prefix(1);
  while (!value.empty() && (value.back() == ' ' || value.back() == '\t')) value.remove_suffix(1);
  return value;
}

bool is_plain_value(std::string_view value) {
  return proto::is_header_value(value) && read_back(value).size() == value.size();
}

void append_percent(std::string& out, std::string_view text) {
  for (const char c : text) {
    const auto byte = static_cast<uint8_t>(c);
    if (byte > ' ' && byte < 0x7f && c != '%' && c != '=')
      out += c;
    else
      proto::append_percent_escape(out, c);
  }
}

int64_t number_in(std::string_view text) {
  int64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

constexpr int64_t kMsPerSecond = 1000;

// A number that is out of range counts as the nearest one in range.
int64_t milliseconds_in(std::string_view seconds) {
  const size_t dot = seconds.find('.');
  const int64_t whole = std::clamp<int64_t>(number_in(seconds), 1, INT64_MAX / kMsPerSecond / 2);
  return whole * kMsPerSecond + (dot == seconds.npos ? 0 : number_in(seconds.substr(dot + 1, 3)));
}

// Writes only what a PUBLISH may have: each property once, except user properties, and texts that are valid and not too long.
class PublishProperties {
 public:
  explicit PublishProperties(proto::mqtt::PropertyWriter& out) : out_(out) {}

  void flag(Property property) {
    if (is_first(property)) out_.byte(property, 1);
  }
  void four_bytes(Property property, uint32_t value) {
    if (is_first(property)) out_.four_bytes(property, value);
  }
  void binary(Property property, std::string_view value) {
    if (value.size() <= proto::mqtt::kMaxText && is_first(property)) out_.text(property, value);
  }
  void text(Property property, std::string_view value) {
    if (fits(value)) binary(property, value);
  }
  void response(std::string_view subject) {
    if (proto::is_valid_literal(subject))
      text(Property::response_topic, proto::mqtt::topic_of_subject(subject));
  }
  void user(std::string_view name, std::string_view value) {
    if (fits(name) && fits(value)) out_.user(name, value);
  }

 private:
  static bool fits(std::string_view text) {
    return text.size() <= proto::mqtt::kMaxText && proto::mqtt::is_text(text);
  }
  bool is_first(Property property) {
    const uint64_t before = seen_;
    seen_ |= uint64_t{1} << static_cast<unsigned>(property);
    return seen_ != before;
  }

  proto::mqtt::PropertyWriter& out_;
  uint64_t seen_ = 0;
};

// `line` excludes its CRLF.
void append_line(std::string_view line, int64_t now_ms, PublishProperties& out) {
  if (line.starts_with(kKeptPrefix)) line.remove_prefix(kKeptPrefix.size());
  const size_t colon = line.find(':');
  if (colon == line.npos) return;
  const std::string_view name = line.substr(0, colon);
  const std::string_view value = read_back(line.substr(colon + 1));
  if (name == kContentType) {
    out.text(Property::content_type, value);
  } else if (name == kExactType) {
    out.text(Property::content_type, proto::percent_decoded(value));
  } else if (name == kCorrelation) {
    if (const auto data = proto::base64_decode(value))
      out.binary(Property::correlation_data, *data);
  } else if (name == kExpires) {
    const int64_t left_s = (milliseconds_in(value) - now_ms + kMsPerSecond - 1) / kMsPerSecond;
    out.four_bytes(Property::message_expiry,
                   static_cast<uint32_t>(std::clamp<int64_t>(left_s, 0, UINT32_MAX)));
  } else if (name == kResponse) {
    out.response(value);
  } else if (name == kTextMark) {
    out.flag(Property::payload_format);
  } else if (name == kUserText) {
    const size_t equals = value.find('=');
    const std::string user_name = proto::percent_decoded(value.substr(0, equals));
    const std::string user_value =
        equals == value.npos ? std::string() : proto::percent_decoded(value.substr(equals + 1));
    out.user(user_name, user_value);
  } else if (!name.starts_with(kOwnPrefix)) {
    out.user(name, value);
  }
}

}  // namespace

std::string_view plain_headers(uint8_t qos) { return kPlain[qos]; }

int64_t unix_time_ms() { return net::Loop::unix_ns() / 1'000'000; }

std::string headers_of(uint8_t qos, const proto::mqtt::Properties& properties, int64_t now_ms) {
  std::string block(plain_headers(qos));
  if (properties.seen == 0) return block;
  if (properties.has(Property::content_type)) {
    const std::string_view type = properties.content_type;
    if (!is_plain_value(type)) {
      std::string exact;
      append_percent(exact, type);
      proto::append_header(block, kExactType, exact);
    }
    if (proto::is_header_value(type)) proto::append_header(block, kContentType, read_back(type));
  }
  if (properties.has(Property::correlation_data)) {
    const std::string_view data = properties.correlation_data;
    proto::append_header(block, kCorrelation, proto::base64_encode(data));
  }
  if (properties.has(Property::message_expiry))
    mark_expiry(block, now_ms + properties.message_expiry * kMsPerSecond);
  if (properties.payload_format == 1) proto::append_header(block, kTextMark, "1");
  for (const auto& [name, value] : properties.user) {
    if (proto::is_header_name(name) && name != kContentType && !name.starts_with(kOwnPrefix) &&
        !name.starts_with(kTracePrefix) && is_plain_value(value)) {
      proto::append_header(block, name, value);
      continue;
    }
    std::string both;
    append_percent(both, name);
    both += '=';
    append_percent(both, value);
    proto::append_header(block, kUserText, both);
  }
  return block;
}

void mark_retained(std::string& headers) { proto::append_header(headers, kRetain, "1"); }

bool is_marked_retained(std::string_view headers) {
  return !is_plain(headers) && proto::header_value(headers, kRetain).has_value();
}

void mark_id(std::string& headers, size_t max_bytes) {
  if (headers.size() + proto::mqtt::kIdLineBytes <= max_bytes)
    proto::append_header(headers, kIdHeader, make_unique_id().substr(0, proto::mqtt::kIdLetters));
}

std::string_view id_in(std::string_view headers) {
  return is_plain(headers) ? std::string_view()
                           : proto::header_value(headers, kIdHeader).value_or(std::string_view());
}

void mark_expiry(std::string& headers, int64_t at_ms) {
  const std::string decimals = std::to_string(kMsPerSecond + at_ms % kMsPerSecond).substr(1);
  proto::append_header(headers, kExpires, std::to_string(at_ms / kMsPerSecond) + "." + decimals);
}

void limit_expiry(std::string& headers, int64_t at_ms) {
  const std::optional<int64_t> own_ms = expiry_in(headers);
  if (own_ms) proto::remove_header(headers, kExpires);
  mark_expiry(headers, std::min(at_ms, own_ms.value_or(at_ms)));
}

void mark_response(std::string& headers, std::string_view reply) {
  if (!reply.empty()) proto::set_header(headers, kResponse, reply);
}

std::optional<int64_t> expiry_in(std::string_view headers) {
  const auto value = is_plain(headers) ? std::nullopt : proto::header_value(headers, kExpires);
  if (!value) return {};
  return milliseconds_in(*value);
}

std::optional<int64_t> take_expiry(std::string& headers) {
  const std::optional<int64_t> at_ms = expiry_in(headers);
  if (at_ms) proto::remove_header(headers, kExpires);
  return at_ms;
}

std::string stored_headers(std::string_view headers, std::string_view reply) {
  std::string stored(headers);
  rename_lines(stored, "Nats-", "Nmqtt-Kept-Nats-");
  mark_response(stored, reply);
  return stored;
}

std::string restore_headers(std::string& headers) {
  std::string reply(proto::header_value(headers, kResponse).value_or(std::string_view()));
  if (!reply.empty()) proto::remove_header(headers, kResponse);
  rename_lines(headers, kKeptPrefix, {});
  return reply;
}

std::string_view reply_of(std::string_view headers, std::string_view reply) {
  if (!reply.empty() || is_plain(headers)) return reply;
  return proto::header_value(headers, kResponse).value_or(std::string_view());
}

void mark_group(std::string& headers, std::string_view group) {
  proto::append_header(headers, kGroup, group);
}

std::string_view group_in(std::string_view headers) {
  return proto::header_value(headers, kGroup).value_or(std::string_view());
}

void mark_sender(std::string& headers, std::string_view hash) {
  proto::append_header(headers, kSender, hash);
}

std::string_view sender_in(std::string_view headers) {
  return is_plain(headers) ? std::string_view()
                           : proto::header_value(headers, kSender).value_or(std::string_view());
}

void mark_missed(std::string& headers, int64_t stored_ns, uint8_t qos) {
  proto::set_header(headers, kPub, std::to_string(qos));
  proto::set_header(headers, kMissed, std::to_string(std::max<int64_t>(stored_ns, 1)));
}

std::optional<int64_t> missed_at(std::string_view headers) {
  const auto value = is_plain(headers) ? std::nullopt : proto::header_value(headers, kMissed);
  if (!value) return {};
  return *value == "1" ? 0 : number_in(*value);
}

void remove_queue_marks(std::string& headers) {
  for (const std::string_view name : {kSender, kGroup, kMissed})
    proto::remove_header(headers, name);
}

uint64_t content_key(std::string_view subject, std::string_view payload) {
  return content_hash(payload, content_hash(subject));
}

std::optional<uint8_t> qos_in(std::string_view headers) {
  for (size_t qos = 0; qos < kPlain.size(); ++qos)
    if (headers == kPlain[qos]) return static_cast<uint8_t>(qos);
  const auto value = proto::header_value(headers, kPub);
  if (!value || value->empty() || value->front() < '0' || value->front() > '2') return {};
  return static_cast<uint8_t>(value->front() - '0');
}

void append_properties(std::string_view headers, std::string_view reply, int64_t now_ms,
                       bool is_queued, proto::mqtt::PropertyWriter& out) {
  PublishProperties properties(out);
  if (!reply.empty()) properties.response(reply);
  if (is_plain(headers)) return;
  size_t at = headers.find("\r\n");  // skips the version line
  while (at != headers.npos && at + 2 < headers.size()) {
    const size_t end = headers.find("\r\n", at + 2);
    const std::string_view line = headers.substr(at + 2, end - at - 2);
    if (line.empty()) break;
    if (!is_queued || !line.starts_with("Nats-Msg-Id:")) append_line(line, now_ms, properties);
    at = end;
  }
}

}  // namespace pipit::mqtt
