#include "server/config/config_openid.h"

#include <string>
#include <vector>

#include "protocol/ascii.h"
#include "server/config/config_authorization.h"
#include "server/config/login_keys_reader.h"

namespace pipit {
namespace {

class OpenIdReader : private LoginKeysReader {
 public:
  OpenIdReader(const Permissions& standard, ConfigOrigins& origins, ConfigFaults& faults)
      : LoginKeysReader(origins, faults), standard_(standard) {}
  void value(const ConfigValue& v, std::vector<OpenIdProvider>& out);

 private:
  void provider(const ConfigValue& v, OpenIdProvider& out);
  void secrets(const ConfigValue& v, OpenIdProvider& out);
  Handler optional_boolean(OptionalBool& out) {
    return [this, &out](const ConfigValue& v) {
      if (expect(v, Type::boolean)) set(out, v.boolean, v.at);
    };
  }

  const Permissions& standard_;
};

void OpenIdReader::value(const ConfigValue& v, std::vector<OpenIdProvider>& out) {
  std::vector<const ConfigValue*> providers;
  for (const ConfigEntry& entry : v.entries) {
    if (proto::lowered(entry.key) != "openid") continue;
    if (providers.empty()) note(&out, entry.value.at);
    if (entry.value.type != Type::array) providers.push_back(&entry.value);
    for (const ConfigValue& item : entry.value.items) providers.push_back(&item);
  }
  out = std::vector<OpenIdProvider>(providers.size());
  for (size_t i = 0; i < out.size(); ++i) provider(*providers[i], out[i]);
}

void OpenIdReader::provider(const ConfigValue& v, OpenIdProvider& out) {
  if (!expect(v, Type::map)) return;
  const Handler audience = [this, &out](const ConfigValue& value) { strings(value, out.audience); };
  out.permissions = standard_;
  const Handler permissions = [this, &out](const ConfigValue& value) {
    out.permissions = {};
    read_permissions(value, out.permissions, true, origins_, faults_);
  };
  const Table table = {
      {"issuer", text(out.issuer)},
      {"audience", audience},
      {"audience_claims",
       [this, &out](const ConfigValue& value) { strings(value, out.audience_claims); }},
      {"keys_file", text(out.keys_file)},
      {"secret", [this, &out](const ConfigValue& value) { secrets(value, out); }},
      {"sender_header", optional_boolean(out.sender_header)},
      {"visitor", optional_boolean(out.visitor)},
      {"keys_url", text(out.keys_url)},
      {"keys_ca_file", text(out.keys_ca_file)},
      {"keys_timeout", seconds(out.keys_timeout_ns)},
      {"leeway", seconds(out.leeway_ns)},
      {"user", text(out.user)},
      {"account", text(out.account)},
      {"presence_claims",
       [this, &out](const ConfigValue& value) { strings(value, out.presence_claims); }},
      {"permission", permissions},
      {"permissions", permissions}};
  OpenIdProvider* target = &out;
  walk(v, with_login_keys(target, table), {}, "openid");
}

void OpenIdReader::secrets(const ConfigValue& v, OpenIdProvider& out) {
  strings(v, out.other_secrets);
  if (out.other_secrets.empty()) return set(out.secret, {}, v.at);
  set(out.secret, out.other_secrets.front(), v.at);
  out.other_secrets.erase(out.other_secrets.begin());
  if (v.type == Type::array && out.secret.empty())
    error(v.at, "a secret in a list cannot be empty");
}

}  // namespace

void read_openid(const ConfigValue& v, const Permissions& standard,
                 std::vector<OpenIdProvider>& out, ConfigOrigins& origins, ConfigFaults& faults) {
  OpenIdReader(standard, origins, faults).value(v, out);
}

}  // namespace pipit
