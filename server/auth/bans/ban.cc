#include "server/auth/bans/ban.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/json_reader.h"
#include "protocol/rfc3339.h"

namespace pipit {
namespace {

bool is_later_ban(const Ban& one, const Ban& other) {
  return std::tie(one.changed_ns, one.until_ns) > std::tie(other.changed_ns, other.until_ns);
}

// Leaves only the unreserved characters of RFC 3986.
std::string encoded_reason(std::string_view reason) {
  constexpr std::string_view kMarks = "-._~";
  std::string out;
  for (const char c : reason) {
    const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    if (is_letter || (c >= '0' && c <= '9') || kMarks.find(c) != std::string_view::npos)
      out += c;
    else
      proto::append_percent_escape(out, c);
  }
  return out;
}

}  // namespace

// The front-end server that created this ban may have a clock that is ahead.
Ban Ban::followed_by(int64_t new_until_ns, std::string new_reason, int64_t now_ns) const {
  return {new_until_ns, std::max(now_ns, changed_ns + 1), std::max(keep_ns, new_until_ns),
          std::move(new_reason)};
}

bool Ban::covers(const Ban& other) const {
  return !is_later_ban(other, *this) && keep_ns >= other.keep_ns;
}

void Ban::merge(const Ban& other) {
  const int64_t longest_ns = std::max(keep_ns, other.keep_ns);
  if (is_later_ban(other, *this)) *this = other;
  keep_ns = longest_ns;
}

bool Ban::read(std::string_view json) {
  static constexpr proto::JsonField<Ban> kFields[] = {
      {"until", [](proto::JsonReader& in, Ban& ban) { in.read(ban.until_ns); }},
      {"changed", [](proto::JsonReader& in, Ban& ban) { in.read(ban.changed_ns); }},
      {"keep", [](proto::JsonReader& in, Ban& ban) { in.read(ban.keep_ns); }},
      {"reason", [](proto::JsonReader& in, Ban& ban) { in.read(ban.reason); }}};
  constexpr int64_t kLatestNs = INT64_MAX / 2 + INT64_MAX / 4;  // leaves room for followed_by()
  const std::string object =
      json.starts_with('{') ? std::string(json) : R"({"until":)" + std::string(json) + '}';
  if (!proto::read_json_request(object, false, *this, proto::JsonShape<Ban>{"Ban", kFields})
           .empty())
    return false;
  keep_ns = std::max(keep_ns, until_ns);
  return changed_ns >= 0 && changed_ns <= kLatestNs && reason.size() <= kMaxReasonBytes;
}

void Ban::write(proto::JsonWriter& json) const {
  if (changed_ns == 0 && keep_ns == until_ns && reason.empty()) {
    json.value(until_ns);
    return;
  }
  json.begin_object().field_if_set("until", until_ns).field_if_set("changed", changed_ns);
  if (keep_ns != until_ns) json.field("keep", keep_ns);
  json.field_if_set("reason", reason).end_object();
}

std::string BanEntry::notice() const {
  if (key.is_logout) return "logged out";
  return "banned until " + proto::format_unix_ns(ban.until_ns) +
         (ban.reason.empty() ? "" : ", reason: " + encoded_reason(ban.reason));
}

}  // namespace pipit
