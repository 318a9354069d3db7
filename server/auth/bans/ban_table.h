// BanTable: the bans and logouts of all accounts, and their text in the file. A plain value. Times are Unix nanoseconds.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/auth/bans/ban.h"

namespace pipit {

struct BanRefusal {
  std::string why;     // for the log; empty: the login is not refused
  std::string notice;  // for the client: see BanEntry::notice()
};

class BanTable {
 public:
  using BansById = std::map<std::string, Ban, std::less<>>;
  using Times = std::map<std::string, int64_t, std::less<>>;  // by identity
  // Limits per account. Front-end servers also keep expired bans: see Ban::keep_ns.
  static constexpr size_t kMaxBans = 10'000, kMaxEndedBans = 10'000, kMaxLogouts = 10'000;

  // Returns a parse error, or an empty string. An empty `text` is an empty table.
  std::string read(std::string_view text);
  std::string write() const;

  // Returns nullopt if the entry does not exist, or no longer needs to be kept.
  std::optional<Ban> find(std::string_view account, const BanKey& key, int64_t now_ns) const;
  // True if merge() would change nothing.
  bool covers(std::string_view account, const BanEntry& entry, int64_t now_ns) const;
  // Counts the bans that have not expired.
  size_t count_bans(std::string_view account, int64_t now_ns) const;

  // Replaces the ban of `identity`.
  void set_ban(const std::string& account, const std::string& identity, Ban ban);
  // Beyond kMaxLogouts the oldest logout is extended to the whole account, so that no refused token becomes valid again.
  void log_out(const std::string& account, const std::string& identity, int64_t at_ns);
  // Adds an entry from another front-end server, even beyond kMaxBans. False: the table already had
  // it.
  bool merge(const std::string& account, const BanEntry& entry, int64_t now_ns);
  // Also drops the oldest ended bans beyond kMaxEndedBans.
  void drop_expired(int64_t now_ns);

  // Whether all entries that the hub had for the account were merged, at any time.
  bool has_read_hub(std::string_view account) const;
  void set_has_read_hub(const std::string& account);

  // The memory of one entry, and of the entries of each account.
  static size_t entry_bytes(std::string_view identity, std::string_view reason);
  std::map<std::string, size_t> bytes_by_account() const;

  // The result may include expired bans.
  const BansById& bans_of(std::string_view account) const;
  // The empty identity stands for all users of the account.
  const Times& logouts_of(std::string_view account) const;
  // See BanService::login_refusal().
  BanRefusal login_refusal(std::string_view account, std::string_view identity,
                           std::optional<int64_t> issued_ns, int64_t now_ns) const;

 private:
  std::map<std::string, BansById, std::less<>> bans_;  // these two by account
  std::map<std::string, Times, std::less<>> logouts_;
  std::vector<std::string> read_from_hub_;  // accounts
  // These stay empty, for accounts without an entry.
  BansById no_bans_;
  Times no_logouts_;
};

}  // namespace pipit
