// BanTable: the bans and logouts of all accounts, and their text in the file. A plain value. Times are Unix nanoseconds.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace pipit {

class BanTable {
 public:
  using Times = std::map<std::string, int64_t, std::less<>>;        // by identity
  static constexpr size_t kMaxBans = 10'000, kMaxLogouts = 10'000;  // of each account

  // Returns why `text` is no such table, or nothing. An empty text is an empty table.
  std::string read(std::string_view text);
  std::string write() const;

  // Replaces an earlier ban. False: the account has kMaxBans others.
  bool ban(const std::string& account, const std::string& identity, int64_t until_ns);
  // False: the identity was not banned.
  bool unban(const std::string& account, const std::string& identity);
  // Beyond kMaxLogouts the oldest logout is extended to the whole account, so that no refused token becomes valid again.
  void log_out(const std::string& account, const std::string& identity, int64_t at_ns);
  void drop_expired(int64_t now_ns);

  // The memory of one entry, and of the entries of each account.
  static size_t entry_bytes(std::string_view identity);
  std::map<std::string, size_t> bytes_by_account() const;

  // When each ban ends. Some may have ended already.
  const Times& bans_of(std::string_view account) const;
  // See BanService::login_refusal().
  std::string login_refusal(std::string_view account, std::string_view identity,
                            std::optional<int64_t> issued_ns, int64_t now_ns) const;

 private:
  using ByAccount = std::map<std::string, Times, std::less<>>;

  const Times& times_of(const ByAccount& all, std::string_view account) const;

  ByAccount bans_;
  ByAccount logouts_;  // the empty identity stands for all users of the account
  Times none_;         // stays empty, for accounts without an entry
};

}  // namespace pipit
