#include "server/parts/tokens/openid/openid_authenticator.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/quote.h"
#include "protocol/sha256.h"
#include "server/accounts/topic_rules.h"
#include "server/accounts/user_identity.h"
#include "server/accounts/visitors.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/parts/tokens/openid/claim_template.h"
#include "server/parts/tokens/openid/presence_data.h"
#include "transport/loop.h"
#include "transport/platform/clock.h"

namespace pipit {
namespace {

constexpr size_t kMaxRight = 100'000;
constexpr int64_t kLongestWaitNs = 3600 * kNsPerSecond;  // of a login, whatever the timeout

// The result still contains unexpanded claim templates.
const Permissions& permissions_for(const OpenIdProvider& provider, std::string_view account,
                                   const Settings& settings) {
  if (provider.permissions != Permissions()) return provider.permissions;
  const AccountOptions* const found =
      settings.options_of_account(account.empty() ? Accounts::kGlobal : account);
  return found == nullptr ? provider.permissions : found->default_permissions;
}

std::vector<std::string> secrets_of(const OpenIdProvider& provider) {
  std::vector<std::string> all = provider.other_secrets;
  if (!provider.secret.empty()) all.insert(all.begin(), provider.secret);
  return all;
}

OpenIdProvider without_secrets(OpenIdProvider provider) {
  provider.secret.clear();
  provider.other_secrets.clear();
  return provider;
}

// Empty: none of the provider's secrets has signed the token.
std::string signing_secret(const openid::OpenIdToken& token, const OpenIdProvider& provider) {
  for (const std::string& secret : secrets_of(provider))
    if (openid::verify({token.algorithm, {}, secret, {}}, token.signed_part, token.signature))
      return secret;
  return {};
}

bool has_claim_templates(const Permissions& permissions) {
  bool found = false;
  const ClientNames names;
  (void)expand_templates(permissions, [&](std::string_view call, bool) {
    found = found || !names.values(call);
    return Result<std::vector<std::string>>(std::vector<std::string>{"x"});
  });
  return found;
}

// Only MQTT clients have an id.
Result<Permissions> permissions_of_client(const Permissions& templates,
                                          const OpenIdProvider& provider,
                                          const openid::TokenClaims& claims, ClientNames names,
                                          std::vector<std::string>& left_out) {
  Result<Permissions> permissions = openid::expand_permissions(
      names.client_id.empty() ? templates : with_topic_rules(templates, Protocol::mqtt), claims,
      left_out, names, provider.user);
  if (permissions.ok() && is_visitor_login(provider.visitor, templates))
    add_visitor_replies(permissions.value());
  return permissions;
}

// Valid until the provider's settings change; among its secrets, only the one that signed the token
// matters. The claims are not kept, so the account's default permissions change in place only if
// they use no claims, and if the user does not become or cease to be a visitor.
class OpenIdProof : public LoginProof {
 public:
  OpenIdProof(std::shared_ptr<const OpenIdAuthenticator::Terms> terms, int64_t expires_ns,
              ClientNames names)
      : terms_(std::move(terms)), expires_ns_(expires_ns) {
    if (terms_->provider.permissions == Permissions() && !has_claim_templates(terms_->permissions))
      names_ = std::make_unique<const Names>(
          Names{std::string(names.user), std::string(names.client_id)});
  }
  State now(int64_t) const override {
    // Keys also rotate routinely. After this error, official clients reconnect with a new token.
    if (terms_->key != nullptr && terms_->key->is_withdrawn)
      return {.holds = false,
              .error = proto::err::kAuthExpired,
              .reason = proto::CloseReason::auth_expired,
              .why = "the provider has withdrawn the key that signed its token"};
    return {true, {}, proto::CloseReason::client_closed, expires_ns_};
  }
  bool holds_with(const Settings& now) const override {
    const auto accepts = [this](const OpenIdProvider& provider) {
      const std::vector<std::string> secrets = secrets_of(provider);
      return (terms_->secret.empty() || std::ranges::count(secrets, terms_->secret) > 0) &&
             without_secrets(provider) == terms_->provider;
    };
    const OptionalBool visitor = terms_->provider.visitor;
    return std::ranges::any_of(now.options.authorization.openid, accepts) &&
           is_visitor_login(visitor, templates_in(now)) ==
               is_visitor_login(visitor, terms_->permissions) &&
           (templates_in(now) == terms_->permissions ||
            (names_ != nullptr && !has_claim_templates(templates_in(now))));
  }
  bool has_new_rights(const Settings& before, const Settings& now) const override {
    return names_ != nullptr && templates_in(before) != templates_in(now);
  }
  Result<Rights> rights(const Settings& now) const override {
    if (names_ == nullptr) return Rights();
    std::vector<std::string> left_out;
    Result<Permissions> permissions = permissions_of_client(
        templates_in(now), terms_->provider, {}, {names_->user, names_->client_id}, left_out);
    if (!permissions) return permissions.take_error();
    return now.sets->get(permissions.value());
  }

 private:
  struct Names {
    std::string user, client_id;
  };
  const Permissions& templates_in(const Settings& settings) const {
    return permissions_for(terms_->provider, terms_->account, settings);
  }

  std::unique_ptr<const Names> names_;  // null: the rights do not change in place
  const std::shared_ptr<const OpenIdAuthenticator::Terms> terms_;
  const int64_t expires_ns_;
};

// A class of its own, so that other logins take no memory for the data.
class OpenIdProofWithData final : public OpenIdProof {
 public:
  OpenIdProofWithData(std::shared_ptr<const OpenIdAuthenticator::Terms> terms, int64_t expires_ns,
                      ClientNames names, std::string_view data)
      : OpenIdProof(std::move(terms), expires_ns, names), data_(data) {}
  std::string_view presence_data() const override { return data_; }

 private:
  const std::string data_;
};

AuthResult turned_away(std::string reason) {
  return {AuthResult::Kind::denied, {}, std::move(reason)};
}

// For a token that the provider has really issued. It does not count as a failed login.
AuthResult denied_without_guess(std::string reason) {
  return {AuthResult::Kind::denied, {}, std::move(reason), {}, false};
}

// The same for a mistake in the token's claims, which the browser SDK shows to the page's developer.
AuthResult denied_for_claim(const std::string& reason) {
  AuthResult result = denied_without_guess(reason);
  result.notice = "token: " + reason;
  return result;
}

double token_time_s() { return static_cast<double>(net::unix_clock_ns()) / 1e9; }

// Returns the first credential that looks like a token, or an empty view.
std::string_view token_in(const proto::Connect& connect) {
  for (const std::string* text : {&connect.auth_token, &connect.jwt, &connect.password})
    if (openid::looks_like_token(*text)) return *text;
  return {};
}

// Reports a key source's failure to the health check. An empty `why` clears it.
void set_key_failure(Broker& broker, const std::string& source, const std::string& why) {
  broker.incidents.set_failure("Cannot load OpenID keys from " + source, why);
}

}  // namespace

bool OpenIdAuthenticator::authenticate(const Settings& now,
                                       const std::shared_ptr<const LoginRequest>& request,
                                       const LoginDecision& decision) {
  if (now.options.authorization.openid.empty()) return false;
  const std::string_view token = token_in(request->connect);
  if (token.empty()) return false;
  const std::chrono::nanoseconds time(std::min(now.auth_timeout_ns(request->way), kLongestWaitNs));
  const LoginRef login = std::make_shared<Login>(
      Login{std::string(token), std::string(client_id_of(request->way, request->connect.name)),
            request->way, decision, std::chrono::steady_clock::now() + time});
  thread_.post([this, login] { check(login); });
  return true;
}

// Loads the keys now, so that a wrong address is reported before the first login, and a reload detects withdrawn keys.
void OpenIdAuthenticator::prepare(const Settings& now) {
  std::vector<openid::TokenKey> secrets;
  for (const OpenIdProvider& provider : now.options.authorization.openid)
    for (std::string& secret : secrets_of(provider))
      secrets.push_back({openid::Algorithm::hs256, {}, std::move(secret), {}});
  withdrawn_secrets_.update(std::move(secrets), net::Loop::now_ns());
  for (const OpenIdProvider& provider : now.options.authorization.openid)
    if (!provider.keys_url.empty())
      thread_.post([this, provider] { source_of(provider).keys.refresh(); });
    else if (!provider.keys_file.empty())
      thread_.post([this, path = provider.keys_file] { read_file(path, {}); });
}

// The fetchers and the thread call each other, so the thread must stop first.
void OpenIdAuthenticator::halt() {
  thread_.stop();
  for (const auto& [name, source] : sources_) source->fetcher.stop();
}

OpenIdAuthenticator::Source::Source(OpenIdAuthenticator& owner, const OpenIdProvider& provider,
                                    const web::WebAddress& at)
    : authenticator(owner),
      url(provider.keys_url),
      ca_file(provider.keys_ca_file),
      address(at),
      keys(
          at.shown(),
          [this](int64_t delay_ns) {
            if (delay_ns == 0) return fetch();
            const auto due = std::chrono::steady_clock::now() + std::chrono::nanoseconds(delay_ns);
            authenticator.thread_.post_at(due, [this] {
              if (goes_on()) fetch();
            });
          },
          [this, &owner](bool fault, const std::string& line) {
            set_key_failure(owner.broker_, address.shown(), fault ? line : std::string());
            owner.broker_.log.line(fault ? LogLevel::error : LogLevel::info, "openid: " + line);
          }),
      fetcher({provider.keys_ca_file, provider.keys_timeout_ns}, 1, 1) {}

void OpenIdAuthenticator::Source::fetch() {
  const auto done = [this](const Result<std::string>& text) {
    authenticator.thread_.post([this, text] { take(text, address); });
  };
  if (!fetcher.get(address, done))
    done(Error{Errc::io, 0, "OpenIdAuthenticator",
               address.shown() + ": there is no thread to fetch it"});
}

void OpenIdAuthenticator::Source::take(const Result<std::string>& text,
                                       const web::WebAddress& from) {
  const std::string next = text.ok() ? openid::keys_address(text.value()) : std::string();
  if (next.empty()) return finish(text);
  const Result<web::WebAddress> at = web::parse_web_address(next);
  if (at.ok() && at.value() == from)
    return finish(Error{
        Errc::io, 0, "OpenIdAuthenticator",
        from.shown() + ": its jwks_uri names the discovery document itself instead of a key set"});
  if (from != address) return finish(text);
  const bool safe = at.ok() && (at.value().secure || !address.secure);
  if (!safe)
    return finish(Error{Errc::io, 0, "OpenIdAuthenticator",
                        address.shown() + ": its jwks_uri is not an https URL"});
  fetcher.get(at.value(), [this, at = at.value()](const Result<std::string>& found) {
    authenticator.thread_.post([this, found, at] { take(found, at); });
  });
}

void OpenIdAuthenticator::Source::finish(const Result<std::string>& text) {
  keys.take(text, net::Loop::now_ns());
  withdrawn.update(keys.keys(), net::Loop::now_ns());
  if (in_use.withdraw_all_but(keys.keys()))
    Logins::of(authenticator.broker_).apply_account_change();
  if (keys.version() == 0) return;
  authenticator.post_after(keys.refresh_delay_ns(), [this, number = ++fetches] {
    if (number == fetches && goes_on()) keys.refresh();
  });
}

bool OpenIdAuthenticator::Source::goes_on() {
  const auto uses_it = [this](const OpenIdProvider& provider) {
    return provider.keys_url == url && provider.keys_ca_file == ca_file;
  };
  if (std::ranges::any_of(authenticator.broker_.settings()->options.authorization.openid, uses_it))
    return true;
  set_key_failure(authenticator.broker_, address.shown(), {});
  keys.cancel();
  return false;
}

void OpenIdAuthenticator::post_after(int64_t delay_ns, net::WorkerPool::Task task) {
  const std::chrono::nanoseconds delay(delay_ns / kNsPerSecond * broker_.health_minute_ns / 60);
  thread_.post_at(std::chrono::steady_clock::now() + delay, std::move(task));
}

OpenIdAuthenticator::FileSource& OpenIdAuthenticator::read_file(const std::string& path,
                                                                std::string_view key_id) {
  const auto [entry, is_new] = files_.try_emplace(path, path);
  if (is_new) poll_file(path);
  FileSource& file = entry->second;
  const uint64_t version = file.keys.version();
  if (file.keys.refresh(key_id, net::Loop::now_ns(), file.fault)) {
    broker_.log.line(LogLevel::error, "openid: " + file.fault + "; the last keys stay in use");
  } else if (file.keys.version() != version) {
    file.fault = file.keys.keys().empty() ? openid::kEmptyKeySet : "";
    file.withdrawn.update(file.keys.keys(), net::Loop::now_ns());
    if (file.in_use.withdraw_all_but(file.keys.keys())) Logins::of(broker_).apply_account_change();
  }
  set_key_failure(broker_, path, file.fault);
  return file;
}

void OpenIdAuthenticator::poll_file(const std::string& path) {
  post_after(60 * kNsPerSecond, [this, path] {
    if (std::ranges::count(broker_.settings()->options.authorization.openid, path,
                           &OpenIdProvider::keys_file) > 0)
      read_file(path, {});
    else
      set_key_failure(broker_, path, {});
    poll_file(path);
  });
}

OpenIdAuthenticator::Source& OpenIdAuthenticator::source_of(const OpenIdProvider& provider) {
  std::unique_ptr<Source>& source = sources_[provider.keys_url + '\n' + provider.keys_ca_file];
  // validate_openid() has checked the URL.
  if (source == nullptr)
    source = std::make_unique<Source>(*this, provider,
                                      web::parse_web_address(provider.keys_url).value());
  return *source;
}

void OpenIdAuthenticator::check(const LoginRef& login) {
  const LoginDecision& decision = login->decision;
  if (decision.over()) return;
  const auto token = openid::parse_token(login->token);
  if (!token.ok()) return decision.deny(token.error().text);
  const std::shared_ptr<const Settings> now = broker_.settings();
  const auto provider =
      openid::provider_of(token.value().claims, now->options.authorization.openid);
  if (!provider.ok()) {
    // A page learns the cause only if the token's issuer has really signed it.
    AuthResult denial = turned_away(provider.error().text);
    for (const OpenIdProvider& each : now->options.authorization.openid)
      if (denial.notice.empty() && token.value().claims.text("iss") == each.issuer)
        denial.notice = weigh(*login, token.value(), each, *now).notice;
    denial.guess = denial.notice.empty();
    decision.answer(std::move(denial));
    return;
  }
  if (token.value().algorithm == openid::Algorithm::hs256 ||
      has_keys(*provider.value(), token.value().key_id, login))
    decision.answer(weigh(*login, token.value(), *provider.value(), *now));
}

bool OpenIdAuthenticator::has_keys(const OpenIdProvider& provider, const std::string& key_id,
                                   const LoginRef& login) {
  if (provider.keys_url.empty()) return true;
  Source& source = source_of(provider);
  const std::string away = "the keys of " + source.address.shown() + " cannot be fetched now";
  if (source.keys.wait_for(key_id, net::Loop::now_ns(), [this, login] { check(login); })) {
    if (std::exchange(login->timed, true)) return false;
    login->decision.keep_time();
    thread_.post_at(login->until, [decision = login->decision, away] { decision.give_up(away); });
    return false;
  }
  if (source.keys.has(key_id) || !source.keys.away()) return true;
  login->decision.give_up(away);
  return false;
}

// Reconnecting clients would otherwise repeat the same warning.
void OpenIdAuthenticator::warn_once(const std::string& line) {
  constexpr size_t kMaxLines = 1000;
  if (warned_.size() >= kMaxLines) warned_.clear();
  if (warned_.insert(line).second) broker_.log.line(LogLevel::warning, "openid: " + line);
}

std::shared_ptr<const OpenIdAuthenticator::Terms> OpenIdAuthenticator::shared(Terms terms) {
  for (const auto& one : shared_)
    if (*one == terms) return one;
  std::erase_if(shared_, [](const auto& one) { return one.use_count() == 1; });
  return shared_.emplace_back(std::make_shared<const Terms>(std::move(terms)));
}

AuthResult OpenIdAuthenticator::weigh(const Login& login, const openid::OpenIdToken& token,
                                      const OpenIdProvider& provider, const Settings& now) {
  const openid::TokenClaims& claims = token.claims;
  const bool is_by_secret = token.algorithm == openid::Algorithm::hs256;
  if (is_by_secret && provider.secret.empty() && provider.other_secrets.empty())
    return turned_away(
        "the token is not signed with RS256, ES256 or EdDSA, and HS256 needs a secret");
  const std::string secret = is_by_secret ? signing_secret(token, provider) : std::string();
  const auto key = is_by_secret ? nullptr : signing_key(login.token, token, provider);
  if (secret.empty() && key == nullptr)
    return has_withdrawn_key(token, provider)
               ? denied_without_guess("the key that signed the token has been withdrawn")
               : turned_away("the signature of the token is invalid, or its key is unknown");
  if (const std::string mistake = openid::mistake_in_claims(claims, provider); !mistake.empty())
    return denied_for_claim(mistake);
  if (std::string fault = openid::fault_of_claims(claims, provider, token_time_s()); !fault.empty())
    return denied_without_guess(std::move(fault));

  AuthResult verdict{AuthResult::Kind::accepted};
  auto user = openid::expand_name(provider.user, claims);
  if (!user.ok()) return denied_for_claim(user.take_error().text);
  auto account = openid::expand_name(provider.account, claims);
  if (!account.ok()) return denied_for_claim(account.take_error().text);
  // A claim must never select the system account.
  const bool chosen = account.value() != provider.account;
  if (!account.value().empty() &&
      (!now.has_account(account.value()) || (chosen && account.value() == now.system_account())))
    return turned_away("there is no account " + proto::quoted(account.value()) + " for the token");
  std::vector<std::string> left_out;
  const Permissions& templates = permissions_for(provider, account.value(), now);
  if (!admits_way(provider, templates, login.way))
    return denied_without_guess("the connection_types of its openid block lack " +
                                std::string(rules_of(login.way).connection_type));
  auto permissions =
      permissions_of_client(templates, provider, claims, {user.value(), login.client_id}, left_out);
  if (!permissions.ok()) return denied_for_claim(permissions.take_error().text);
  const std::string data = openid::presence_data(claims, provider.presence_claims, left_out);
  for (const std::string& what : left_out)
    warn_once("the token of " + proto::quoted(user.value()) + ": " + what);
  // Most users may lack an optional claim. Without the user's name, the log gets one line for all of them.
  for (const std::string& fault : openid::unusable_claims(templates, claims))
    warn_once("a user of " + proto::quoted(provider.issuer) + " gets fewer permissions: " + fault);
  verdict.grant.user = std::move(user).value();
  verdict.grant.account = std::move(account).value();
  if (const std::vector<std::string> subject = claims.values("sub"); subject.size() == 1)
    verdict.grant.identity = identity_of(provider.issuer, subject.front());
  verdict.grant.issued_ns = openid::issued_at_ns(claims);
  verdict.grant.sender.is_named = names_senders(provider, templates);
  verdict.grant.sender.is_visitor = is_visitor_login(provider.visitor, templates);
  verdict.grant.rates = RateLimits::of(provider);
  verdict.grant.rights = broker_.permission_sets->get(permissions.value());
  verdict.grant.expires_ns = openid::end_of_login_ns(claims, provider);
  const auto terms =
      shared({verdict.grant.account, without_secrets(provider), templates, secret, key});
  const int64_t expires_ns = verdict.grant.expires_ns;
  const ClientNames names{verdict.grant.user, login.client_id};
  verdict.grant.proof =
      data.empty() ? std::make_shared<const OpenIdProof>(terms, expires_ns, names)
                   : std::make_shared<const OpenIdProofWithData>(terms, expires_ns, names, data);
  return verdict;
}

bool OpenIdAuthenticator::has_withdrawn_key(const openid::OpenIdToken& token,
                                            const OpenIdProvider& provider) {
  const int64_t now_ns = net::Loop::now_ns();
  if (token.algorithm == openid::Algorithm::hs256)
    return withdrawn_secrets_.have_signed(token, now_ns);
  if (!provider.keys_url.empty()) return source_of(provider).withdrawn.have_signed(token, now_ns);
  const auto file = files_.find(provider.keys_file);
  return file != files_.end() && file->second.withdrawn.have_signed(token, now_ns);
}

std::shared_ptr<const openid::UsedKey> OpenIdAuthenticator::signing_key(
    std::string_view text, const openid::OpenIdToken& token, const OpenIdProvider& provider) {
  if (provider.keys_url.empty() && provider.keys_file.empty()) return nullptr;
  openid::KeysInUse* in_use = nullptr;
  const std::vector<openid::TokenKey>* keys = nullptr;
  std::string source;  // identifies the key set and its version
  if (!provider.keys_url.empty()) {
    const openid::FetchedKeys& fetched = source_of(provider).keys;
    in_use = &source_of(provider).in_use;
    keys = &fetched.keys();
    // One address may be trusted by one authority and not by another.
    source =
        provider.keys_url + '\n' + provider.keys_ca_file + '\n' + std::to_string(fetched.version());
  } else {
    FileSource& file = read_file(provider.keys_file, token.key_id);
    in_use = &file.in_use;
    keys = &file.keys.keys();
    source = provider.keys_file + '\n' + std::to_string(file.keys.version());
  }
  if (right_.size() >= kMaxRight) right_.clear();
  const std::string digest = proto::sha256_hex(source + '\n' + std::string(text));
  if (const auto known = right_.find(digest); known != right_.end())
    return in_use->use((*keys)[known->second]);
  const auto right = std::ranges::find_if(
      *keys, [&](const openid::TokenKey& key) { return openid::has_signed(key, token); });
  if (right == keys->end()) return nullptr;
  right_.emplace(digest, static_cast<size_t>(right - keys->begin()));
  return in_use->use(*right);
}

}  // namespace pipit
