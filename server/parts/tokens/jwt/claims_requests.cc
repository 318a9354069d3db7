#include "server/parts/tokens/jwt/claims_requests.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "protocol/json_writer.h"
#include "protocol/sha256.h"
#include "server/parts/tokens/jwt/deletion.h"

namespace pipit::jwt {
namespace {

using Reply = ClaimsRequests::Reply;

Reply done(std::string_view account, std::string_view message) {
  Reply reply{true, ",\"data\":"};
  proto::JsonWriter w(reply.text);
  w.begin_object();
  if (!account.empty()) w.field("account", account);
  w.field("code", 200).field("message", message).end_object();
  reply.text += '}';
  return reply;
}

Reply failed(std::string_view account, std::string_view message, std::string_view why) {
  Reply reply{true, ",\"error\":"};
  proto::JsonWriter w(reply.text);
  w.begin_object();
  if (!account.empty()) w.field("account", account);
  w.field("code", 500)
      .field("description", std::string(message).append(" - ").append(why))
      .end_object();
  reply.text += '}';
  return reply;
}

// The account in "$SYS.REQ.ACCOUNT.<id>.CLAIMS.UPDATE" and the like; empty: it is another subject.
std::string_view account_in(std::string_view subject, std::string_view what) {
  for (const std::string_view prefix : {"$SYS.REQ.ACCOUNT.", "$SYS.ACCOUNT."})
    if (subject.starts_with(prefix) && subject.ends_with(what) &&
        subject.size() > prefix.size() + what.size()) {
      const std::string_view id =
          subject.substr(prefix.size(), subject.size() - prefix.size() - what.size());
      return id.find('.') == std::string_view::npos ? id : std::string_view();
    }
  return {};
}

constexpr std::string_view kUpdate = "$SYS.REQ.CLAIMS.UPDATE", kList = "$SYS.REQ.CLAIMS.LIST",
                           kDelete = "$SYS.REQ.CLAIMS.DELETE";
constexpr std::string_view kUpdateOf = ".CLAIMS.UPDATE", kLookupOf = ".CLAIMS.LOOKUP";

}  // namespace

std::string lookup_subject(std::string_view account) {
  return std::string("$SYS.REQ.ACCOUNT.").append(account).append(kLookupOf);
}

Pack pack_of(Resolver& resolver) {
  Pack pack;
  std::array<uint8_t, 32> hash{};
  for (const std::string& account : resolver.list()) {
    const Result<std::string> token = resolver.fetch(account);
    if (!token) continue;
    const std::array<uint8_t, 32> one = proto::sha256(token.value());
    for (size_t i = 0; i < hash.size(); ++i) hash[i] ^= one[i];
    pack.lines.push_back(account + '|' + token.value());
  }
  pack.hash.assign(hash.begin(), hash.end());
  return pack;
}

bool ClaimsRequests::takes(std::string_view subject, bool from_hub) const {
  if (!account_in(subject, kUpdateOf).empty()) return true;
  if (!has_directory(options_.resolver)) return false;
  if (subject == kPackSubject || !account_in(subject, kLookupOf).empty())
    return !(from_hub && is_cache());
  return subject == kUpdate || subject == kList || subject == kDelete;
}

void ClaimsRequests::answer(std::string_view subject, const std::string& body,
                            ServerStorage storage, const Send& send) {
  // Errors wait, too: a deletion may have succeeded in part, and the answers keep their order.
  const auto confirm = [&send](Reply reply) {
    reply.confirms_change = true;
    send(std::move(reply));
  };
  if (subject == kUpdate) return confirm(update({}, body, storage));
  if (subject == kDelete) return confirm(remove(body));
  if (subject == kPackSubject) return pack(body, send);
  if (const std::string_view account = account_in(subject, kUpdateOf); !account.empty())
    return confirm(update(account, body, storage));
  if (const std::string account(account_in(subject, kLookupOf)); !account.empty()) {
    Result<std::string> token = std::string();
    if (nkey::is_public(account, nkey::Kind::account)) token = accounts_.resolver().fetch(account);
    // An empty answer makes a cache drop the account. A failed read, or a miss of another cache, proves nothing.
    if (!token && (is_cache() || token.error().code != Errc::not_found)) return;
    return send({false, token ? token.value() : std::string()});
  }
  Reply list{true, ",\"data\":"};
  proto::JsonWriter w(list.text);
  w.begin_array();
  for (const std::string& account : accounts_.resolver().list()) w.value(account);
  w.end_array();
  list.text += '}';
  send(std::move(list));
}

Reply ClaimsRequests::update(std::string_view account, const std::string& token,
                             ServerStorage storage) {
  const bool cache = is_cache();
  const std::string_view wrong =
      cache ? "jwt update cache resulted in error" : "jwt update resulted in error";
  const Result<Claims> claims = decode(token, kAccount);
  if (!claims) return failed(account.empty() ? "n/a" : account, wrong, claims.error().text);
  const std::string& subject = claims.value().subject;
  if (!account.empty() && subject != account)
    return failed(account, wrong, "subject does not match jwt content");
  // Only a `full` resolver stores JWTs that it has not requested.
  if (options_.resolver.type != ResolverOptions::Type::full &&
      accounts_.known(subject) == nullptr &&
      (accounts_.resolver().remote() || !nkey::is_public(subject, nkey::Kind::account) ||
       !accounts_.resolver().fetch(subject))) {
    accounts_.note_announcement(token);
    return done(subject, cache ? "jwt update cache skipped" : "jwt update skipped");
  }
  const Result<ClaimAccounts::Account> stored = accounts_.push(token, storage);
  if (!stored) return failed(subject, wrong, stored.error().text);
  return done(subject, cache ? "jwt updated cache" : "jwt updated");
}

Reply ClaimsRequests::remove(const std::string& token) {
  const Deletion deletion = verify_deletion(accounts_, token, system_account_);
  const std::string wrong = "delete accounts request by " + deletion.requester + " failed";
  if (!deletion.fault.empty()) return failed({}, wrong, deletion.fault);
  if (deletion.expires > 0 && unix_seconds() >= deletion.expires)
    return failed({}, wrong, "delete claim is expired");
  if (!options_.resolver.allow_delete && !is_cache())
    return failed({}, wrong, "delete must be enabled in server config");
  size_t count = 0;
  std::string faults;
  for (const std::string& account : deletion.accounts) {
    const Result<void> removed = accounts_.remove_by(token, deletion.issued_at, account);
    if (removed)
      ++count;
    else
      faults.append(faults.empty() ? "" : "\n").append(removed.error().text);
  }
  const std::string told = "deleted " + std::to_string(count) + " accounts";
  if (faults.empty()) return done({}, told);
  return failed({}, told + ", failed for " + std::to_string(deletion.accounts.size() - count),
                faults);
}

// An empty message ends the list. A requester that already has the same JWTs gets only that
// message.
void ClaimsRequests::pack(const std::string& their_hash, const Send& send) {
  Pack ours = pack_of(accounts_.resolver());
  if (ours.hash != their_hash) {
    for (std::string& line : ours.lines) send({false, std::move(line)});
    send_tombstones(send);
  }
  send({false, {}});
}

// Leaves out those that the requester would refuse.
void ClaimsRequests::send_tombstones(const Send& send) {
  std::map<std::string, bool> is_valid;  // by request; one may name many accounts
  for (const std::string& account : accounts_.resolver().list_tombstones()) {
    const auto [at, is_new] = is_valid.try_emplace(accounts_.resolver().tombstone(account));
    if (is_new) at->second = verify_deletion(accounts_, at->first, system_account_).fault.empty();
    if (at->second) send({false, kTombstoneMark + account + '|' + at->first});
  }
}

}  // namespace pipit::jwt
