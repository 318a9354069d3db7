#include "server/config/reload_check.h"

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "pipit/options.h"
#include "server/config/config_origins.h"
#include "server/config/option_fields.h"

namespace pipit {
namespace {

// Whether a running server cannot go from `was` to `now`. `as_listed`: what the table says of them.
template <class T>
bool refuses(const T& was, const T& now, OnReload as_listed) {
  if (as_listed == OnReload::taken || as_listed == OnReload::own) return false;
  if constexpr (std::same_as<T, int64_t>)
    if (as_listed == OnReload::raised) return was != now && (was < 0 || now < was);
  if constexpr (requires { now.enabled(); })
    if (as_listed == OnReload::switched) return was.enabled() != now.enabled();
  if constexpr (option_fields::has_table<T>)
    return option_fields::kTableFor<T>([&](const auto&... field) {
      return (refuses(was.*field.member, now.*field.member, field.on_reload) || ...);
    });
  else if constexpr (option_fields::is_list_of_structs<T>)
    return !std::ranges::equal(was, now, [](const auto& before, const auto& after) {
      return !refuses(before, after, OnReload::refused);
    });
  else if constexpr (std::equality_comparable<T>)
    return !(was == now);
  else
    return false;
}

// The field of a block that errors about the block name.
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
  const auto add = [&](const char* name, const ConfigPosition* before,
                       const ConfigPosition* after) {
    if (!names.empty()) names += ", ";
    names += name;
    if (former == nullptr) former = before;
    if (place == nullptr)
      place = after;
    else if (after != nullptr && after->text() != place->text())
      names += " (" + after->text() + ")";
  };
  // What the program has changed since it was read is no word of either file.
  const auto compare = [&](const auto& field) {
    if (!refuses(was.*field.member, now.*field.member, field.on_reload)) return;
    const auto& before = spokesman(was.*field.member);
    const auto& after = spokesman(now.*field.member);
    if constexpr (std::equality_comparable<std::remove_cvref_t<decltype(after)>>)
      add(field.name, is_as_read(now, after) ? position_of(was, before) : nullptr,
          position_of(now, after));
  };
  option_fields::kTableFor<Options>([&](const auto&... field) { (compare(field), ...); });
  // The service that accepts JWTs of accounts would stay in the former system account.
  if (was.operators.enabled() && now.operators.enabled())
    compare(option_fields::refused("system_account", &Options::system_account));
  if (names.empty()) return names;
  // What is only missing now is missing where it stood.
  return error_at(place != nullptr ? place : former, "a running server cannot change " + names);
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
