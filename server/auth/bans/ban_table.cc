#include "server/auth/bans/ban_table.h"

#include <algorithm>
#include <utility>

#include "protocol/json_reader.h"
#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/buffers/memory/estimates.h"

namespace pipit {
namespace {

// 0: there is none.
int64_t time_of_identity(const BanTable::Times& times, std::string_view identity) {
  const auto found = times.find(identity);
  return found == times.end() ? 0 : found->second;
}

}  // namespace

std::string BanTable::read(std::string_view text) {
  static constexpr proto::JsonField<BanTable> kFields[] = {
      {"bans", [](proto::JsonReader& json, BanTable& table) { json.read(table.bans_); }},
      {"logouts", [](proto::JsonReader& json, BanTable& table) { json.read(table.logouts_); }}};
  return proto::read_json_request(text, true, *this, proto::JsonShape<BanTable>{"Bans", kFields});
}

std::string BanTable::write() const {
  // Growing by doubling would take three times the memory. An entry's text is shorter than the entry, unless it has escapes.
  size_t bytes = 0;
  for (const auto& [account, of_account] : bytes_by_account()) bytes += of_account;
  std::string text;
  text.reserve(bytes);
  proto::JsonWriter json(text, true);
  json.begin_object();
  for (const auto& [name, accounts] :
       {std::pair("bans", &bans_), std::pair("logouts", &logouts_)}) {
    json.key(name).begin_object();
    for (const auto& [account, times] : *accounts) {
      json.key(account).begin_object();
      for (const auto& [identity, ns] : times) json.field(identity, ns);
      json.end_object();
    }
    json.end_object();
  }
  json.end_object();
  text += '\n';
  return text;
}

bool BanTable::ban(const std::string& account, const std::string& identity, int64_t until_ns) {
  Times& bans = bans_[account];
  if (bans.size() >= kMaxBans && !bans.contains(identity)) return false;
  bans[identity] = until_ns;
  return true;
}

bool BanTable::unban(const std::string& account, const std::string& identity) {
  return bans_[account].erase(identity) > 0;
}

void BanTable::log_out(const std::string& account, const std::string& identity, int64_t at_ns) {
  Times& logouts = logouts_[account];
  logouts[identity] = std::max(time_of_identity(logouts, identity), at_ns);
  if (logouts.size() - logouts.count("") <= kMaxLogouts) return;
  const auto oldest = std::ranges::min_element(logouts.upper_bound(""), logouts.end(), {},
                                               &Times::value_type::second);
  logouts[""] = std::max(time_of_identity(logouts, ""), oldest->second);
  logouts.erase(oldest);
}

void BanTable::drop_expired(int64_t now_ns) {
  for (auto& [account, bans] : bans_)
    std::erase_if(bans, [now_ns](const auto& each) { return each.second <= now_ns; });
}

const BanTable::Times& BanTable::times_of(const ByAccount& all, std::string_view account) const {
  const auto found = all.find(account);
  return found == all.end() ? none_ : found->second;
}

size_t BanTable::entry_bytes(std::string_view identity) {
  return heap_bytes(4 * sizeof(void*) + sizeof(Times::value_type)) + string_bytes(identity.size());
}

std::map<std::string, size_t> BanTable::bytes_by_account() const {
  std::map<std::string, size_t> sums;
  for (const ByAccount* const all : {&bans_, &logouts_})
    for (const auto& [account, times] : *all) {
      size_t& sum = sums[account];
      for (const auto& [identity, time_ns] : times) sum += entry_bytes(identity);
    }
  return sums;
}

const BanTable::Times& BanTable::bans_of(std::string_view account) const {
  return times_of(bans_, account);
}

std::string BanTable::login_refusal(std::string_view account, std::string_view identity,
                                    std::optional<int64_t> issued_ns, int64_t now_ns) const {
  if (const int64_t until_ns = time_of_identity(bans_of(account), identity); until_ns > now_ns)
    return "the user is banned until " + proto::format_unix_ns(until_ns);
  const Times& logouts = times_of(logouts_, account);
  const int64_t logout_ns =
      std::max(time_of_identity(logouts, identity), time_of_identity(logouts, ""));
  if (!issued_ns || *issued_ns >= logout_ns) return {};
  return (*issued_ns == 0 ? "the token needs the claim \"iat\" since the logout at "
                          : "the token was issued before the logout at ") +
         proto::format_unix_ns(logout_ns);
}

}  // namespace pipit
