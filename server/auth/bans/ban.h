// Ban and BanEntry record a moderator's ban or logout of one user. Plain values. Times are Unix nanoseconds.
//
// Front-end servers can merge their entries in any order with the same result: the later change wins.
#pragma once
#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/json_writer.h"

namespace pipit {

struct Ban {
  static constexpr size_t kMaxReasonBytes = 256;

  int64_t until_ns = 0;    // 0: it was lifted
  int64_t changed_ns = 0;  // 0: the server has never been a front-end server
  // The latest end of this ban and of the bans that it replaced. The entry is kept until then,
  // because a front-end server may still have one of them.
  int64_t keep_ns = 0;
  std::string reason = {};

  // Returns a ban that supersedes this one when front-end servers merge them.
  Ban followed_by(int64_t new_until_ns, std::string new_reason, int64_t now_ns) const;
  // True if merge(other) would change nothing.
  bool covers(const Ban& other) const;
  void merge(const Ban& other);

  // Parses the output of write(). False: `json` is invalid.
  bool read(std::string_view json);
  // Writes an object, or only the number `until_ns` if the other fields are not set.
  void write(proto::JsonWriter& json) const;
};

struct BanKey {
  static constexpr size_t kMaxIdentityBytes = 1024;

  bool is_logout = false;
  std::string identity = {};  // of a logout it may be empty, which stands for all users
  std::strong_ordering operator<=>(const BanKey&) const = default;
};

struct BanEntry {
  BanKey key;
  Ban ban;  // a logout has only `changed_ns`: earlier tokens are refused

  // What follows the error text that a page gets: "logged out", "banned until TIME", or that with ", reason: TEXT". The
  // reason is percent-encoded, because clients search an error for phrases such as "permissions violation".
  std::string notice() const;
};

}  // namespace pipit
