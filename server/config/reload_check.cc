#include "server/config/reload_check.h"

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "pipit/options.h"
#include "server/config/config_origins.h"
#include "server/config/option_fields.h"

namespace pipit {
namespace {

// A field that a running server cannot change.
struct RefusedField {
  std::string path;  // as in "websocket.port"
  const void* was;   // the field, or its spokesman()
  const void* now;
  const std::type_info* type;
  bool is_in_list = false;
};

// The configuration key of a field, which may differ from the field's name.
std::string key_of(std::string path) {
  constexpr std::pair<std::string_view, std::string_view> kKeys[] = {
      {"operators.jwts", "operator"},
      {"operators.resolver.ca_file", "resolver_tls.ca_file"},
      {"operators.resolver.cert_file", "resolver_tls.cert_file"},
      {"operators.resolver.key_file", "resolver_tls.key_file"},
      {"operators.resolver.url", "resolver"},
      {"operators.", ""},
      {"auth_callout", "authorization.auth_callout"},
      {"jetstream.sync_always", "jetstream.sync_interval"}};
  for (const auto& [field, key] : kKeys)
    if (path.starts_with(field)) return path.replace(0, field.size(), key);
  return path;
}

// The field whose position is reported in errors about the whole block.
template <class T>
const auto& spokesman(const T& field) {
  return field;
}
const auto& spokesman(const TlsOptions& tls) { return tls.certificates; }
const auto& spokesman(const WebsocketOptions& websocket) { return websocket.port; }
const auto& spokesman(const MqttOptions& mqtt) { return mqtt.port; }
const auto& spokesman(const AuthCalloutOptions& callout) { return callout.issuer; }
const auto& spokesman(const LeafnodeOptions& leafnodes) { return leafnodes.port; }
const auto& spokesman(const OperatorOptions& operators) {
  return operators.trusted_keys.empty() ? operators.jwts : operators.trusted_keys;
}
const auto& spokesman(const JetStreamOptions& jetstream) { return jetstream.enabled; }

// Adds the fields that a running server cannot change from `was` to `now`. `as_listed` is their
// reload policy.
template <class T>
void add_refused(std::vector<RefusedField>& all, std::string_view block, std::string_view name,
                 const T& was, const T& now, OnReload as_listed) {
  if (as_listed == OnReload::taken || as_listed == OnReload::own) return;
  std::string path(block);
  path.append(block.empty() ? "" : ".").append(name);
  const auto add_if = [&](bool is_refused) {
    const auto& after = spokesman(now);
    if (is_refused)
      all.push_back({path, static_cast<const void*>(&spokesman(was)),
                     static_cast<const void*>(&after), &typeid(after)});
  };
  if constexpr (std::same_as<T, int64_t>)
    if (as_listed == OnReload::raised) return add_if(was != now && (was < 0 || now < was));
  if constexpr (requires { now.enabled(); })
    if (as_listed == OnReload::switched) return add_if(was.enabled() != now.enabled());
  if constexpr (option_fields::has_table<T>) {
    option_fields::kTableFor<T>([&](const auto&... field) {
      (add_refused(all, path, field.name, was.*field.member, now.*field.member, field.on_reload),
       ...);
    });
  } else if constexpr (option_fields::is_list_of_structs<T>) {
    if (was.size() != now.size()) return add_if(true);
    const size_t known = all.size();
    for (size_t i = 0; i < was.size(); ++i)
      add_refused(all, {}, path + '[' + std::to_string(i) + ']', was[i], now[i], as_listed);
    for (size_t i = known; i < all.size(); ++i) all[i].is_in_list = true;
  } else if constexpr (std::equality_comparable<T>) {
    add_if(!(was == now));
  }
}

const ConfigPosition* own_position(const Options& options, const void* field,
                                   const std::type_info& type) {
  const auto* const read = as_read(options, field, type);
  return read != nullptr && read->at.file != nullptr ? &read->at : nullptr;
}

template <class T, class... Others>
constexpr bool kIsAnyOf = (std::same_as<T, Others> || ...);

// `before` is a field of `was`. Every field is compared, also a new one, unless it is named here or is a callback.
template <class T>
bool is_same_for_clients([[maybe_unused]] const Options& was, const T& before, const T& after) {
  if constexpr (kIsAnyOf<T, Authorization, JetStreamOptions, std::vector<User>,
                         std::vector<AccountOptions>, decltype(Options::origins)> ||
                !std::equality_comparable<T>)
    return true;
  else if constexpr (std::same_as<T, std::string>)
    return &before == &was.config_digest || before == after;
  else if constexpr (std::same_as<T, std::vector<std::string>>)
    return &before == &was.accounts || before == after;
  else if constexpr (std::same_as<T, OperatorOptions>)
    return before.pinned_accounts == after.pinned_accounts;  // JWTs of accounts apply by themselves
  else
    return before == after;
}

}  // namespace

std::string unreloadable(const Options& was, const Options& now) {
  std::string names;
  const ConfigPosition *place = nullptr, *former = nullptr;
  std::vector<RefusedField> refused;
  // The positions are those of the block, for a field that has none of its own in either file.
  const auto add = [&](bool is_block_as_read, const ConfigPosition* block_before,
                       const ConfigPosition* block_after) {
    std::string last;
    for (const RefusedField& field : std::exchange(refused, {})) {
      const std::string key = key_of(field.path);
      if (std::exchange(last, key) == key) continue;
      names.append(names.empty() ? "" : ", ").append(key);
      const ConfigPosition* after = own_position(now, field.now, *field.type);
      const ConfigPosition* before = nullptr;
      // A value that the program changed after parsing comes from neither file.
      if (field.is_in_list ? is_block_as_read : as_read(now, field.now, *field.type) != nullptr) {
        before = own_position(was, field.was, *field.type);
        if (before == nullptr && after == nullptr) {
          before = block_before;
          after = block_after;
        }
      }
      if (former == nullptr) former = before;
      if (place == nullptr)
        place = after;
      else if (after != nullptr && after->text() != place->text())
        names += " (" + after->text() + ")";
    }
  };
  const auto compare = [&](const auto& field) {
    add_refused(refused, {}, field.name, was.*field.member, now.*field.member, field.on_reload);
    // The part `tokens` decides whether other JWTs only renew the same operators.
    if (was.operators.jwts.size() == now.operators.jwts.size())
      std::erase_if(refused,
                    [](const RefusedField& each) { return each.path == "operators.jwts"; });
    if (refused.empty()) return;
    const auto& before = spokesman(was.*field.member);
    const auto& after = spokesman(now.*field.member);
    if constexpr (std::equality_comparable<std::remove_cvref_t<decltype(after)>>)
      add(is_as_read(now, after), position_of(was, before), position_of(now, after));
    else
      add(false, nullptr, nullptr);
  };
  option_fields::kTableFor<Options>([&](const auto&... field) { (compare(field), ...); });
  // The service that accepts JWTs of accounts would stay in the former system account.
  if (was.operators.enabled() && now.operators.enabled())
    compare(option_fields::refused("system_account", &Options::system_account));
  if (names.empty()) return names;
  // For a removed key, the error names its former position.
  return error_at(place != nullptr ? place : former, "a running server cannot change " + names);
}

void keep_run_mode(const Options& running, Options& fresh) {
  if (fresh.loop == nullptr) fresh.loop = running.loop;
  fresh.dont_listen = fresh.dont_listen || running.dont_listen;
  const bool is_from_file = is_as_read(fresh, fresh.reactors);
  if (running.reactors == 0 || running.loop != nullptr) {
    if (is_from_file || fresh.reactors == 1) fresh.reactors = running.reactors;
    return;
  }
  // The program's number of threads stays, unless an edited file names one.
  const bool is_unchanged =
      !fresh.config_digest.empty() && fresh.config_digest == running.config_digest;
  if (is_from_file && !is_as_read(running, running.reactors) &&
      (is_unchanged || position_of(fresh, fresh.reactors) == nullptr))
    fresh.reactors = running.reactors;
}

bool differ_in_users_only(const Options& was, const Options& now) {
  const auto same_fields = [&was]<class T>(const T& before, const T& after) {
    constexpr auto kTable = option_fields::kTableFor<T>;
    return kTable([&](const auto&... field) {
      return (is_same_for_clients(was, before.*field.member, after.*field.member) && ...);
    });
  };
  return same_fields(was, now) && same_fields(was.authorization, now.authorization);
}

}  // namespace pipit
