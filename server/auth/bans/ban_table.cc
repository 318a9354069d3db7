#include "server/auth/bans/ban_table.h"

#include <algorithm>
#include <utility>

#include "protocol/json_reader.h"
#include "protocol/json_writer.h"
#include "protocol/quote.h"
#include "protocol/rfc3339.h"
#include "server/buffers/memory/estimates.h"

namespace pipit {
namespace {

// Returns 0 if `identity` has no entry.
int64_t time_of_identity(const BanTable::Times& times, std::string_view identity) {
  const auto found = times.find(identity);
  return found == times.end() ? 0 : found->second;
}

// When `identity` was last logged out, alone or with all users; 0: never.
int64_t last_logout_ns(const BanTable::Times& logouts, std::string_view identity) {
  return std::max(time_of_identity(logouts, identity), time_of_identity(logouts, ""));
}

}  // namespace

std::string BanTable::read(std::string_view text) {
  static constexpr proto::JsonField<BanTable> kFields[] = {
      {"bans",
       [](proto::JsonReader& json, BanTable& table) {
         std::map<std::string, std::map<std::string, proto::JsonText>> texts;
         json.read(texts);
         for (const auto& [account, bans] : texts)
           for (const auto& [identity, ban] : bans)
             if (!table.bans_[account][identity].read(ban.text))
               return json.abort("the ban of " + proto::quoted(identity) + " is not valid");
       }},
      {"logouts", [](proto::JsonReader& json, BanTable& table) { json.read(table.logouts_); }},
      {"read_from_hub",
       [](proto::JsonReader& json, BanTable& table) { json.read(table.read_from_hub_); }}};
  return proto::read_json_request(text, true, *this, proto::JsonShape<BanTable>{"Bans", kFields});
}

std::string BanTable::write() const {
  // Growing by doubling would take three times the memory. An entry's text is shorter than the entry, unless it has escapes.
  size_t bytes = 0;
  for (const auto& [account, of_account] : bytes_by_account()) bytes += of_account;
  std::string text;
  text.reserve(bytes);
  proto::JsonWriter json(text, true);
  json.begin_object().key("bans").begin_object();
  for (const auto& [account, bans] : bans_) {
    json.key(account).begin_object();
    for (const auto& [identity, ban] : bans) ban.write(json.key(identity));
    json.end_object();
  }
  json.end_object().key("logouts").begin_object();
  for (const auto& [account, times] : logouts_) {
    json.key(account).begin_object();
    for (const auto& [identity, ns] : times) json.field(identity, ns);
    json.end_object();
  }
  json.end_object().field_if_set("read_from_hub", read_from_hub_).end_object();
  text += '\n';
  return text;
}

std::optional<Ban> BanTable::find(std::string_view account, const BanKey& key,
                                  int64_t now_ns) const {
  if (key.is_logout) {
    const int64_t at_ns = last_logout_ns(logouts_of(account), key.identity);
    if (at_ns == 0) return std::nullopt;
    return Ban{.changed_ns = at_ns};
  }
  const BansById& bans = bans_of(account);
  const auto found = bans.find(key.identity);
  if (found == bans.end() || found->second.keep_ns <= now_ns) return std::nullopt;
  return found->second;
}

bool BanTable::covers(std::string_view account, const BanEntry& entry, int64_t now_ns) const {
  const Ban known = find(account, entry.key, now_ns).value_or(Ban());
  if (entry.key.is_logout) return known.changed_ns >= entry.ban.changed_ns;
  return entry.ban.keep_ns <= now_ns || known.covers(entry.ban);
}

size_t BanTable::count_bans(std::string_view account, int64_t now_ns) const {
  return static_cast<size_t>(std::ranges::count_if(
      bans_of(account), [now_ns](const auto& each) { return each.second.until_ns > now_ns; }));
}

void BanTable::set_ban(const std::string& account, const std::string& identity, Ban ban) {
  if (ban.keep_ns == 0)
    bans_[account].erase(identity);
  else
    bans_[account][identity] = std::move(ban);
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

bool BanTable::merge(const std::string& account, const BanEntry& entry, int64_t now_ns) {
  if (covers(account, entry, now_ns)) return false;
  if (entry.key.is_logout) {
    log_out(account, entry.key.identity, entry.ban.changed_ns);
  } else {
    Ban ban = find(account, entry.key, now_ns).value_or(Ban());
    ban.merge(entry.ban);
    set_ban(account, entry.key.identity, std::move(ban));
  }
  return true;
}

void BanTable::drop_expired(int64_t now_ns) {
  for (auto& [account, bans] : bans_) {
    std::erase_if(bans, [now_ns](const auto& each) { return each.second.keep_ns <= now_ns; });
    std::vector<BansById::iterator> ended;
    for (auto at = bans.begin(); at != bans.end(); ++at)
      if (at->second.until_ns <= now_ns) ended.push_back(at);
    if (ended.size() <= kMaxEndedBans) continue;
    std::ranges::sort(ended, {}, [](const auto& at) { return at->second.changed_ns; });
    ended.resize(ended.size() - kMaxEndedBans);
    for (const auto& at : ended) bans.erase(at);
  }
}

bool BanTable::has_read_hub(std::string_view account) const {
  return std::ranges::find(read_from_hub_, account) != read_from_hub_.end();
}

void BanTable::set_has_read_hub(const std::string& account) {
  if (!has_read_hub(account)) read_from_hub_.push_back(account);
}

size_t BanTable::entry_bytes(std::string_view identity, std::string_view reason) {
  return heap_bytes(4 * sizeof(void*) + sizeof(BansById::value_type)) +
         string_bytes(identity.size()) + string_bytes(reason.size());
}

std::map<std::string, size_t> BanTable::bytes_by_account() const {
  std::map<std::string, size_t> sums;
  for (const auto& [account, bans] : bans_) {
    size_t& sum = sums[account];
    for (const auto& [identity, ban] : bans) sum += entry_bytes(identity, ban.reason);
  }
  for (const auto& [account, times] : logouts_) {
    size_t& sum = sums[account];
    for (const auto& [identity, time_ns] : times) sum += entry_bytes(identity, {});
  }
  return sums;
}

const BanTable::BansById& BanTable::bans_of(std::string_view account) const {
  const auto found = bans_.find(account);
  return found == bans_.end() ? no_bans_ : found->second;
}

const BanTable::Times& BanTable::logouts_of(std::string_view account) const {
  const auto found = logouts_.find(account);
  return found == logouts_.end() ? no_logouts_ : found->second;
}

BanRefusal BanTable::login_refusal(std::string_view account, std::string_view identity,
                                   std::optional<int64_t> issued_ns, int64_t now_ns) const {
  const BansById& bans = bans_of(account);
  if (const auto found = bans.find(identity);
      found != bans.end() && found->second.until_ns > now_ns)
    return {"the user is banned until " + proto::format_unix_ns(found->second.until_ns),
            BanEntry{{}, found->second}.notice()};
  const int64_t logout_ns = last_logout_ns(logouts_of(account), identity);
  if (!issued_ns || *issued_ns >= logout_ns) return {};
  return {(*issued_ns == 0 ? "the token needs the claim \"iat\" since the logout at "
                           : "the token was issued before the logout at ") +
              proto::format_unix_ns(logout_ns),
          BanEntry{{.is_logout = true}, {}}.notice()};
}

}  // namespace pipit
