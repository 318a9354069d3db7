#include "server/parts/tokens/openid/openid_options.h"

#include <algorithm>
#include <string>
#include <vector>

#include "protocol/quote.h"
#include "server/accounts/account.h"
#include "server/accounts/permission_set.h"
#include "server/accounts/users.h"
#include "server/accounts/visitors.h"
#include "server/accounts/way_in.h"
#include "server/config/config_origins.h"
#include "server/parts/tokens/https/web_address.h"
#include "server/parts/tokens/openid/claim_template.h"
#include "server/parts/tokens/openid/key_file.h"
#include "transport/tls/tls_context.h"
#include "transport/tls/tls_crypto.h"
#include "transport/tls/tls_signature.h"

namespace pipit {
namespace {

void validate_url(const OpenIdProvider& provider, const auto& fault) {
  const Result<web::WebAddress> address = web::parse_web_address(provider.keys_url);
  if (!address.ok()) return fault(provider.keys_url, "keys_url: " + address.error().text);
  if (!provider.keys_file.empty())
    fault(provider.keys_url, "keys_url and keys_file cannot both be used");
  if (provider.keys_timeout_ns <= 0)
    fault(provider.keys_timeout_ns, "a keys_timeout has to be positive");
  if (!address.value().secure) {
    if (!provider.keys_ca_file.empty())
      fault(provider.keys_ca_file, "a keys_ca_file needs a keys_url that begins with https://");
    return;
  }
  if (const auto trust = net::TlsContext::load_client(provider.keys_ca_file); !trust.ok())
    fault(provider.keys_ca_file.empty() ? provider.keys_url : provider.keys_ca_file,
          "keys_url: " + trust.error().text);
}

// No error quotes the secret.
void validate_secret(const std::string& secret, const auto& field, const auto& fault) {
  constexpr size_t kLeastBytes = 32;  // RFC 7518, 3.2
  if (secret.size() < kLeastBytes)
    fault(field, "a secret needs at least 32 bytes; `openssl rand -hex 32` makes one");
  else if (secret.find("-----BEGIN ") != std::string::npos)
    fault(field, "the secret is PEM; a public key belongs in keys_file");
  else if (const std::string why = net::crypto_library_error(); !why.empty())
    fault(field, "a secret needs the TLS library: " + why);
}

void validate_provider(const Options& options, const OpenIdProvider& provider,
                       ConfigFaults& faults) {
  const auto fault = [&](const auto& field, std::string_view text) {
    const ConfigPosition* const place =
        position_of(options, field, provider.issuer, options.authorization.openid);
    faults.errors.push_back(error_at(place, "openid: " + std::string(text)));
  };
  if (provider.issuer.empty()) fault(provider.issuer, "an issuer is required");
  if (provider.audience.empty())
    fault(provider.audience, "an audience is required: the provider's name for this service");
  if (provider.audience_claims.empty() ||
      std::ranges::count(provider.audience_claims, std::string()) > 0)
    fault(provider.audience_claims, "audience_claims must list the names of claims, such as aud");
  for (const std::string& type : provider.connection_types)
    if (!is_connection_type(type))
      fault(provider.connection_types, proto::quoted(type) + " is not a connection type");
  if (provider.leeway_ns < 0) fault(provider.leeway_ns, "a leeway cannot be negative");
  for (const std::string* text : {&provider.user, &provider.account})
    if (const std::string why = openid::fault_of_template(*text); !why.empty()) fault(*text, why);
  if (provider.account.find("{{") == std::string::npos && !provider.account.empty() &&
      std::ranges::find(options.accounts, provider.account) == options.accounts.end())
    fault(provider.account, "there is no account " + proto::quoted(provider.account));
  const Permissions& rights = provider.permissions;
  for (const std::string& pattern : rights.reply)
    if (const std::string why = openid::fault_of_template(pattern, true); !why.empty())
      fault(rights.reply, why);
  for (const SubjectPermissions* side : {&rights.publish, &rights.subscribe})
    for (const std::vector<std::string>* list : {&side->allow, &side->deny})
      for (const std::string& pattern : *list)
        if (const std::string why = openid::fault_of_template(pattern, true); !why.empty())
          fault(*list, why);
        else if (!is_valid_rule(pattern, side == &rights.subscribe))
          fault(*list, proto::quoted(pattern) + " is not a valid subject");
  if (!provider.secret.empty()) validate_secret(provider.secret, provider.secret, fault);
  for (const std::string& secret : provider.other_secrets)
    validate_secret(secret, provider.other_secrets, fault);
  // A forged token costs one signature check per secret.
  if (constexpr size_t kMaxSecrets = 8; provider.other_secrets.size() >= kMaxSecrets)
    fault(provider.other_secrets, "a list may have at most 8 secrets");
  if (!provider.keys_url.empty()) {
    validate_url(provider, fault);
  } else if (provider.keys_file.empty()) {
    if (provider.secret.empty() && provider.other_secrets.empty())
      fault(provider.keys_file, "a keys_url, a keys_file or a secret is required");
  } else if (auto keys = openid::read_keys(provider.keys_file); !keys.ok()) {
    fault(provider.keys_file, keys.take_error().text);
  } else if (!net::signatures_built() &&
             std::ranges::none_of(keys.value(), [](const openid::TokenKey& key) {
               return key.algorithm == openid::Algorithm::eddsa;
             })) {
    fault(provider.keys_file, "RS256 and ES256 are left out of this build, which has no TLS");
  }
}

// A token goes to the first block with its issuer and audience.
void warn_if_shadowed(const Options& options, const OpenIdProvider& provider,
                      ConfigFaults& faults) {
  const std::vector<OpenIdProvider>& all = options.authorization.openid;
  for (const std::string& audience : provider.audience) {
    const auto first = std::ranges::find_if(all, [&](const OpenIdProvider& each) {
      return each.issuer == provider.issuer && each.audience_claims == provider.audience_claims &&
             std::ranges::find(each.audience, audience) != each.audience.end();
    });
    if (&*first == &provider) continue;
    faults.notices.push_back(error_at(
        position_of(options, provider.issuer, all),
        "openid: this block is not used for the audience " + proto::quoted(audience) +
            ", because an earlier block has the same issuer and audience; to accept several "
            "secrets, list them in one block: secret: [NEW, OLD]"));
  }
}

void warn_if_mqtt_is_open(const Options& options, const OpenIdProvider& provider,
                          ConfigFaults& faults) {
  const auto is_mqtt = [](WayIn way) { return way.protocol == Protocol::mqtt; };
  const auto account = std::ranges::find(
      options.account_options, provider.account.empty() ? Accounts::kGlobal : provider.account,
      &AccountOptions::name);
  const bool has_defaults =
      provider.permissions == Permissions() && account != options.account_options.end();
  if (!provider.connection_types.empty() || std::ranges::none_of(open_ways(options), is_mqtt) ||
      !admits_way(provider, has_defaults ? account->default_permissions : provider.permissions,
                  kMqttTcp))
    return;
  faults.notices.push_back(
      error_at(position_of(options, provider.issuer, options.authorization.openid),
               "openid: the users of " + proto::quoted(provider.issuer) +
                   " can connect by MQTT and take over any session in their account; set "
                   "connection_types, for example to [WEBSOCKET]"));
}

}  // namespace

void validate_openid(const Options& options, ConfigFaults& faults) {
  for (const OpenIdProvider& provider : options.authorization.openid) {
    validate_provider(options, provider, faults);
    warn_if_shadowed(options, provider, faults);
    warn_if_mqtt_is_open(options, provider, faults);
  }
  if (!options.authorization.openid.empty() && options.operators.enabled())
    faults.errors.push_back(error_at(position_of(options, options.authorization.openid),
                                     "operators and openid cannot both be used"));
  const auto& elsewhere = options.websocket.authorization.openid;
  if (!elsewhere.empty())
    faults.errors.push_back(
        error_at(position_of(options, elsewhere),
                 "set openid in Options::authorization; it applies to all listeners"));
}

}  // namespace pipit
