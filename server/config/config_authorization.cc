#include "server/config/config_authorization.h"

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_set>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "server/accounts/account.h"
#include "server/accounts/permission_set.h"
#include "server/accounts/permission_template.h"
#include "server/accounts/topic_rules.h"
#include "server/accounts/users.h"
#include "server/config/config_callout.h"
#include "server/config/config_openid.h"
#include "server/config/config_reader.h"
#include "server/config/config_slow_consumer.h"
#include "server/config/login_keys_reader.h"
#include "server/crypto/nkey.h"

namespace pipit {
namespace {

// Keys that nats-server knows and Pipit does not support.
constexpr std::array<std::string_view, 1> kAuthorizationNotBuilt = {"auth_hook"};

constexpr const char* kTokenAndUser = "a token and a user with password cannot both be used";
constexpr const char* kUserAndUsers = "a single user and a list of users cannot both be used";
constexpr const char* kTokenAndUsers = "a token and a list of users cannot both be used";

std::string fault_of_rule(const std::string& pattern, bool with_queue) {
  return is_valid_rule(pattern, with_queue) ? ""
                                            : proto::quoted(pattern) + " is not a valid subject";
}

// Such a template stays literal text, so its rule matches nothing that it was meant for.
std::string fault_of_templates(const std::string& pattern, bool with_claims) {
  if (pattern.find("{{") == std::string::npos) return {};
  std::vector<TemplatePart> parts;
  if (std::string fault = split_template(pattern, parts); !fault.empty()) return fault;
  for (const auto& [before, call] : parts)
    if (!call.empty() && !(with_claims && call.starts_with("claim(")) &&
        !ClientNames().values(call))
      return proto::quoted(call) +
             " is an unknown template: write {{name()}} or {{client_id()}}; only `openid` has "
             "claims";
  return {};
}

std::string system_account_of(const Options& options) {
  return options.system_account.empty() ? "$SYS" : options.system_account;
}

class AuthorizationReader : private LoginKeysReader {
 public:
  AuthorizationReader(ConfigOrigins& origins, ConfigFaults& faults)
      : LoginKeysReader(origins, faults),
        user_table_(table_of_users()),
        permissions_table_(table_of_permissions()) {}
  void block(const ConfigValue& v, Authorization& out, bool websocket);
  // Either may be null.
  void account_users(const ConfigValue* given, const ConfigValue* defaults,
                     AccountOptions& account);
  void empty_account_lists(const ConfigValue& accounts);
  // `with_claims`: the rules may be for the users of an OpenID provider.
  void permissions(const ConfigValue& v, Permissions& out, bool with_claims = true);

 private:
  struct EmptyList {
    const std::vector<std::string>* list;
    ConfigPosition at;
  };

  Table table_of_users();
  Table table_of_permissions();
  // Appends the users to `out`, whose capacity is already reserved.
  void users(const ConfigValue& v, std::vector<User>& out);
  // Gives the default permissions to the users from `first` on that have none.
  void complete(std::vector<User>& users, size_t first, const Permissions& standard);
  void user(const ConfigValue& v, User& out);
  void subjects(const ConfigValue& v, SubjectPermissions& out, bool with_queue);
  void rules(const ConfigValue& v, std::vector<std::string>& out, bool with_queue,
             bool denies = false);
  void responses(const ConfigValue& v, Permissions& out);

  // Made once, as there may be 100,000 users.
  User* user_ = nullptr;                         // that is being read
  const ConfigValue* empty_password_ = nullptr;  // of `user_`, if it is written as ""
  const Table user_table_;
  Permissions* permissions_ = nullptr;
  bool with_claims_ = false;
  std::vector<EmptyList> empty_lists_;  // of `permissions_`
  const Table permissions_table_;
  std::vector<const User*> with_own_;  // users with their own permissions, sorted by address
};

void AuthorizationReader::block(const ConfigValue& v, Authorization& out, bool websocket) {
  if (!expect(v, Type::map)) return;
  Table table = {{"user", credential(out.user)},     {"username", credential(out.user)},
                 {"pass", credential(out.password)}, {"password", credential(out.password)},
                 {"token", credential(out.token)},   {"timeout", seconds(out.timeout_ns)}};
  if (websocket) {
    walk(v, table, {}, "websocket authorization");
  } else {
    const size_t first = out.users.size();
    std::optional<Permissions> standard;
    const auto defaults = [this, &standard, &out](const ConfigValue& value) {
      note(&out.default_permissions.publish.allow, value.at);  // stands for the whole block
      permissions(value, standard.emplace());
    };
    table["proxy_required"] = boolean(out.proxy_required);
    table["users"] = [this, &out](const ConfigValue& value) {
      note(&out.users, value.at);  // also an empty list, unlike that of an account
      users(value, out.users);
      if (value.type == Type::array && value.items.empty()) set(out.require_login, true, value.at);
    };
    table["openid"] = [](const ConfigValue&) {};  // read when the default permissions are known
    table["auth_callout"] = [this](const ConfigValue& value) {
      read_auth_callout(value, origins_, faults_);
    };
    for (const char* name : {"default_permission", "default_permissions", "permissions"})
      table[name] = defaults;
    walk(v, table, kAuthorizationNotBuilt, "authorization");
    read_openid(v, standard.value_or(Permissions()), out.openid, origins_, faults_);
    if (standard) complete(out.users, first, out.default_permissions = *standard);
  }
  if (!out.token.empty() && (!out.user.empty() || !out.password.empty()))
    error(v.at, kTokenAndUser);
  if (!websocket && out.timeout_ns > 60 * kNsPerSecond)
    for (const ConfigEntry& e : v.entries)
      if (proto::lowered(e.key) == "timeout")
        faults_.warnings.push_back(
            e.value.at.error("authorization timeout exceeds 60 seconds; check its unit"));
}

void AuthorizationReader::users(const ConfigValue& v, std::vector<User>& out) {
  if (!expect(v, Type::array)) return;
  if (!v.items.empty()) note(&out, v.at);
  for (const ConfigValue& item : v.items)
    if (expect(item, Type::map)) user(item, out.emplace_back());
}

void AuthorizationReader::complete(std::vector<User>& users, size_t first,
                                   const Permissions& standard) {
  for (size_t i = first; i < users.size(); ++i)
    if (!std::ranges::binary_search(with_own_, &users[i], std::less<const User*>()))
      users[i].permissions = standard;
}

void AuthorizationReader::account_users(const ConfigValue* given, const ConfigValue* defaults,
                                        AccountOptions& account) {
  std::vector<User>& all = origins_.options.authorization.users;
  const size_t first = all.size();
  if (given != nullptr) users(*given, all);
  for (size_t i = first; i < all.size(); ++i) all[i].account = account.name;
  if (defaults == nullptr) return;
  permissions(*defaults, account.default_permissions);
  complete(all, first, account.default_permissions);
}

void AuthorizationReader::empty_account_lists(const ConfigValue& accounts) {
  Options& options = origins_.options;
  for (const ConfigEntry& account : accounts.entries)
    for (const ConfigEntry& entry : account.value.entries)
      if (!account.used_as_variable && account.key != system_account_of(options) &&
          proto::lowered(entry.key) == "users")
        set(options.authorization.require_login, true, entry.value.at);
}

ConfigReader::Table AuthorizationReader::table_of_users() {
  const auto text_of = [this](std::string User::* field) {
    return [this, field](const ConfigValue& value) {
      if (expect(value, Type::string)) set(user_->*field, value.text, value.at);
    };
  };
  const auto password = [this](const ConfigValue& value) {
    if (value.type == Type::string && value.text.empty() && !value.is_from_variable)
      empty_password_ = &value;
    else
      credential(user_->password)(value);
  };
  const auto flag_of = [this](bool User::* field) {
    return [this, field](const ConfigValue& value) { boolean(user_->*field)(value); };
  };
  const auto own = [this](const ConfigValue& value) {
    if (with_own_.empty() || with_own_.back() != user_) with_own_.push_back(user_);
    permissions(value, user_->permissions, false);
  };
  Table table = {{"user", text_of(&User::name)},
                 {"username", text_of(&User::name)},
                 {"pass", password},
                 {"password", password},
                 {"nkey", text_of(&User::nkey)},
                 {"proxy_required", flag_of(&User::proxy_required)},
                 {"sender_header", flag_of(&User::sender_header)},
                 {"trust_sender_header", flag_of(&User::trust_sender_header)},
                 {"slow_consumer",
                  [this](const ConfigValue& value) {
                    read_slow_consumer(value, user_->slow_consumer, origins_, faults_);
                  }},
                 {"permission", own},
                 {"permissions", own},
                 {"authorization", own}};
  return with_login_keys(user_, std::move(table));
}

void AuthorizationReader::user(const ConfigValue& v, User& out) {
  const size_t faults = faults_.errors.size();
  user_ = &out;
  empty_password_ = nullptr;
  walk(v, user_table_, {}, "users");
  // Anybody can act as the top-level no_auth_user, so its empty password cannot be a restriction that fails.
  if (empty_password_ != nullptr &&
      (out.name.empty() || out.name != origins_.options.authorization.no_auth_user))
    credential(out.password)(*empty_password_);
  if (out.name.empty() && out.nkey.empty() && faults_.errors.size() == faults)
    error(v.at, "a user needs a name");
}

ConfigReader::Table AuthorizationReader::table_of_permissions() {
  const auto publish = [this](const ConfigValue& value) {
    subjects(value, permissions_->publish, false);
  };
  const auto subscribe = [this](const ConfigValue& value) {
    subjects(value, permissions_->subscribe, true);
  };
  const auto answers = [this](const ConfigValue& value) { responses(value, *permissions_); };
  return {{"pub", publish},
          {"publish", publish},
          {"import", publish},
          {"sub", subscribe},
          {"subscribe", subscribe},
          {"export", subscribe},
          {"reply", [this](const ConfigValue& value) { rules(value, permissions_->reply, false); }},
          {"max_consumers",
           [this](const ConfigValue& value) {
             integer(permissions_->max_consumers, 0, INT32_MAX)(value);
           }},
          {"allow_responses", answers},
          {"publish_allow_responses", answers}};
}

void AuthorizationReader::permissions(const ConfigValue& v, Permissions& out, bool with_claims) {
  if (!expect(v, Type::map)) return;
  permissions_ = &out;
  with_claims_ = with_claims;
  empty_lists_.clear();
  walk(v, permissions_table_, {}, "permissions");
  for (const auto& [list, at] : empty_lists_) {
    if (list == &out.reply)
      error(at, "an empty list would allow every reply subject; name one, such as \"_INBOX.>\"");
    else if (list == &out.publish.allow ? out.publish.deny.empty() && out.max_responses == 0
                                        : out.subscribe.deny.empty())
      error(at,
            "an empty list would allow every subject; to allow none, write { deny: [\">\"] } for "
            "`publish` or `subscribe`");
  }
}

// Accepts a subject, a list of subjects, or a map with `allow` and `deny`.
void AuthorizationReader::subjects(const ConfigValue& v, SubjectPermissions& out, bool with_queue) {
  if (v.type != Type::map) return rules(v, out.allow, with_queue);
  const auto into = [&](std::vector<std::string>& list) {
    return [this, &list, &out, with_queue](const ConfigValue& value) {
      rules(value, list, with_queue, &list == &out.deny);
    };
  };
  walk(v, {{"allow", into(out.allow)}, {"deny", into(out.deny)}}, {}, "permissions");
}

void AuthorizationReader::rules(const ConfigValue& v, std::vector<std::string>& out,
                                bool with_queue, bool denies) {
  strings(v, out);
  if (!denies && v.type == Type::array && v.items.empty()) empty_lists_.push_back({&out, v.at});
  for (const std::string& pattern : out) {
    if (const std::string text = topic_rule_warning(pattern, denies); !text.empty())
      faults_.notices.push_back(v.at.error(text));
    if (const std::string fault = fault_of_rule(pattern, with_queue); !fault.empty())
      error(v.at, fault);
    if (const std::string fault = fault_of_templates(pattern, with_claims_); !fault.empty())
      (denies ? faults_.errors : faults_.notices).push_back(v.at.error(fault));
  }
}

void AuthorizationReader::responses(const ConfigValue& v, Permissions& out) {
  set(out.max_responses, 1, v.at);
  if (v.type == Type::boolean) {
    if (!v.boolean) out.max_responses = 0;
    return;
  }
  if (!expect(v, Type::map)) return;
  // As in nats-server, 0 selects the default.
  const auto max = [this, &out](const ConfigValue& value) {
    if (!expect(value, Type::integer) || value.integer == 0) return;
    set(out.max_responses, std::max<int64_t>(value.integer, -1), value.at);
  };
  const auto expires = [this, &out](const ConfigValue& value) {
    int64_t given = 0;
    duration(given, INT64_MIN)(value);
    if (given != 0) set(out.responses_expire_ns, given, value.at);
  };
  walk(v,
       {{"max", max},
        {"max_msgs", max},
        {"max_messages", max},
        {"max_responses", max},
        {"expires", expires},
        {"expiration", expires},
        {"ttl", expires}},
       {}, "allow_responses");
}

}  // namespace

void read_authorization(const ConfigValue& v, Authorization& out, ConfigOrigins& origins,
                        ConfigFaults& faults) {
  AuthorizationReader(origins, faults).block(v, out, false);
}

void read_websocket_authorization(const ConfigValue& v, Authorization& out, ConfigOrigins& origins,
                                  ConfigFaults& faults) {
  AuthorizationReader(origins, faults).block(v, out, true);
}

AccountUsersReader account_users_reader(ConfigOrigins& origins, ConfigFaults& faults) {
  return [reader = std::make_shared<AuthorizationReader>(origins, faults)](
             const ConfigValue* users, const ConfigValue* defaults, AccountOptions& account) {
    reader->account_users(users, defaults, account);
  };
}

void read_permissions(const ConfigValue& v, Permissions& out, bool with_claims,
                      ConfigOrigins& origins, ConfigFaults& faults) {
  AuthorizationReader(origins, faults).permissions(v, out, with_claims);
}

std::string fault_of_deny_templates(const Permissions& permissions, bool with_claims) {
  for (const SubjectPermissions* const side : {&permissions.publish, &permissions.subscribe})
    for (const std::string& pattern : side->deny)
      if (std::string fault = fault_of_templates(pattern, with_claims); !fault.empty())
        return fault;
  return {};
}

void prepare_users(const ConfigValue& root, Options& options) {
  size_t count = options.authorization.users.size() + 1;  // and kGlobalUser
  const auto add = [&count](const ConfigValue& block) {
    for (const ConfigEntry& entry : block.entries)
      if (proto::lowered(entry.key) == "users") count += entry.value.items.size();
  };
  for (const ConfigEntry& entry : root.entries) {
    if (proto::lowered(entry.key) == "no_auth_user")
      options.authorization.no_auth_user = entry.value.text;
    add(entry.value);
    for (const ConfigEntry& inner : entry.value.entries) add(inner.value);
  }
  options.authorization.users.reserve(count);
}

void close_for_empty_accounts(const ConfigValue& root, ConfigOrigins& origins,
                              ConfigFaults& faults) {
  const Options& options = origins.options;
  if (options.authorization.required() || options.websocket.authorization.required() ||
      options.mqtt.authorization.required())
    return;
  for (const ConfigEntry& entry : root.entries)
    if (proto::lowered(entry.key) == "accounts")
      AuthorizationReader(origins, faults).empty_account_lists(entry.value);
}

void open_global_account(const ConfigValue& root, Options& options) {
  Authorization& rules = options.authorization;
  const std::string system = system_account_of(options);
  const bool said = std::ranges::any_of(root.entries, [](const ConfigEntry& entry) {
    return proto::lowered(entry.key) == "authorization";
  });
  if (said || !rules.no_auth_user.empty() || rules.users.empty() ||
      options.accounts != std::vector<std::string>{system})
    return;
  User everybody;
  everybody.name = rules.no_auth_user = kGlobalUser;
  rules.users.push_back(std::move(everybody));
}

void validate_authorization(const Options& options, ConfigFaults& faults) {
  const Authorization& all = options.authorization;
  const Users users(all.users);
  const Authorization& websocket = options.websocket.authorization;
  const auto at = [&](const auto&... fields) { return position_of(options, fields...); };
  const auto fault = [&](const ConfigPosition* place, std::string_view text) {
    faults.errors.push_back(error_at(place, text));
  };
  const auto check_no_auth_user = [&](const std::string& name) {
    if (name.empty() || users.find_login(name) != nullptr) return;
    fault(at(name), "no_auth_user " + proto::quoted(name) +
                        (options.operators.enabled() ? " cannot be used in operator mode"
                                                     : " is not a configured user"));
  };
  for (const Authorization* a : {&all, &websocket, &options.mqtt.authorization}) {
    if (!a->token.empty() && (!a->user.empty() || !a->password.empty()))
      fault(at(a->token, a->user, a->password), kTokenAndUser);
    if (!all.users.empty() && !a->user.empty()) fault(at(a->user), kUserAndUsers);
    if (!all.users.empty() && !a->token.empty()) fault(at(a->token), kTokenAndUsers);
    check_no_auth_user(a->no_auth_user);
  }
  for (const ListenerOptions& listener : options.listeners) {
    if (listener.protocol == ListenerOptions::Protocol::leaf && !listener.no_auth_user.empty() &&
        has_leaf_users(options, kLeafTcp))
      fault(at(listener.no_auth_user),
            "a leaf listener cannot have a no_auth_user: only the users of `leafnodes` may log in");
    else
      check_no_auth_user(listener.no_auth_user);
  }
  if (!options.websocket.jwt_cookie.empty() && options.on_login == nullptr &&
      !options.operators.enabled())
    fault(at(options.websocket.jwt_cookie),
          "trusted operators or trusted keys configuration is required for JWT authentication via "
          "cookie " +
              proto::quoted(options.websocket.jwt_cookie));
  if (all.require_login && !all.has_logins() && options.on_login == nullptr &&
      !options.operators.enabled())
    faults.notices.push_back(
        error_at(at(all.require_login), "an empty list of users admits nobody; add a user"));
  // The default permissions may stay when the last user is revoked.
  const bool awaits_users = all.require_login && all.user.empty() && all.token.empty();
  if (all.default_permissions != Permissions() && options.on_login == nullptr &&
      all.openid.empty() && !awaits_users &&
      std::ranges::none_of(all.users, [](const User& user) { return user.account.empty(); }))
    fault(at(all.default_permissions.publish.allow),
          "these permissions would restrict nobody, because they apply only to `users` and "
          "`openid` of this block; list the users there, or remove the permissions");
  validate_auth_callout(options, faults);
  if (!websocket.users.empty())
    fault(at(websocket.users), "set users in Options::authorization; they apply to all listeners");
  const std::unordered_set<std::string_view> accounts(options.accounts.begin(),
                                                      options.accounts.end());
  auto known = [&accounts, last = std::string_view()](const std::string& account) mutable {
    if (account == last) return true;  // users of one account are usually adjacent
    const bool found = account.empty() || accounts.contains(account);
    if (found) last = account;
    return found;
  };
  if (accounts.contains("") || accounts.contains(Accounts::kGlobal) ||
      accounts.size() < options.accounts.size())
    fault(at(options.accounts), "each account needs a unique name other than $G");
  if (options.system_account != "$SYS" && !options.operators.enabled() &&
      !known(options.system_account))
    fault(at(options.system_account),
          "there is no account " + proto::quoted(options.system_account));
  if (!known(options.jetstream.account))
    fault(at(options.jetstream.account),
          "there is no account " + proto::quoted(options.jetstream.account));
  bool has_unknown_template = false;  // reported once, because all users may share the rule
  for (const User& user : all.users) {
    if (!known(user.account))
      fault(at(user.name), "there is no account " + proto::quoted(user.account));
    const std::string& name = login_name(user);
    if (name.empty()) fault(at(user.password), "a user needs a name");
    if (users.find_login(name) != &user)
      fault(at(user.name, user.nkey), "duplicate user " + proto::quoted(name));
    if (!user.nkey.empty() && !(user.name.empty() && user.password.empty()))
      fault(at(user.nkey), "a user with an nkey takes no name or password");
    if (!user.nkey.empty() && !nkey::is_public(user.nkey, nkey::Kind::user))
      fault(at(user.nkey), (user.nkey.starts_with('S') ? "a seed" : proto::quoted(user.nkey)) +
                               " is not a public user key");
    for (const std::string& type : user.connection_types)
      if (!is_connection_type(type))
        fault(at(user.connection_types), proto::quoted(type) + " is not a connection type");
    if (user.visitor)
      fault(at(user.name), "`visitor` applies only to the users of on_login; give " +
                               proto::quoted(name) + " a `reply` list and `sender_header`");
    const SubjectPermissions &publish = user.permissions.publish,
                             &subscribe = user.permissions.subscribe;
    for (const auto& [list, with_queue] :
         {std::pair(&publish.allow, false), std::pair(&publish.deny, false),
          std::pair(&subscribe.allow, true), std::pair(&subscribe.deny, true)})
      for (const std::string& pattern : *list)
        if (const std::string text = fault_of_rule(pattern, with_queue); !text.empty())
          fault(at(*list), text);
    // The reader has seen neither a program's users, nor whether default permissions are for `openid`.
    if (const std::string text = fault_of_deny_templates(user.permissions, !all.openid.empty());
        !text.empty() && !std::exchange(has_unknown_template, true))
      fault(at(user.name, user.nkey), text);
  }
}

}  // namespace pipit
