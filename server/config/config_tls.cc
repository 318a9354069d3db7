#include "server/config/config_tls.h"

#include <algorithm>
#include <cstdint>

#include "protocol/ascii.h"
#include "server/config/config_reader.h"

namespace pipit {
namespace {

// What nats-server knows and Pipit does not have.
constexpr std::string_view kTlsNotBuilt[] = {"allow_insecure_cipher_suites",
                                             "ocsp_peer",
                                             "cert_store",
                                             "cert_match_by",
                                             "cert_match",
                                             "ca_certs_match",
                                             "cert_match_skip_invalid",
                                             "verify_cert_and_check_known_urls"};

constexpr std::string_view kHubTlsNotBuilt[] = {"cert_store", "cert_match", "cert_match_by",
                                                "ca_certs_match", "cert_match_skip_invalid"};

// What listeners and clients have in common.
class TlsKeysReader : protected ConfigReader {
 protected:
  using ConfigReader::ConfigReader;
  void certificates(const ConfigValue& v, std::vector<TlsCertificate>& out);
  Handler version(std::string& out) {
    return [this, &out](const ConfigValue& v) {
      // Without quotes it is a float.
      if (v.type == Type::real)
        out = v.real == 1.2 ? "1.2" : v.real == 1.3 ? "1.3" : "unknown";
      else if (expect(v, Type::string))
        out = v.text;
      if (const std::string fault = net::tls_version_fault(out); !fault.empty()) error(v.at, fault);
    };
  }
  // A list of names, not empty, each looked up by `fault`.
  Handler names(std::vector<std::string>& out, std::string (*fault)(std::string_view)) {
    return [this, &out, fault](const ConfigValue& v) {
      if (!expect(v, Type::array)) return;
      if (v.items.empty()) error(v.at, "the list cannot be empty");
      out.clear();
      note(&out, v.at);
      for (const ConfigValue& item : v.items) {
        if (!expect(item, Type::string)) continue;
        if (const std::string text = fault(item.text); !text.empty()) error(item.at, text);
        out.push_back(item.text);
      }
    };
  }
};

class TlsReader : private TlsKeysReader {
 public:
  TlsReader(TlsOptions& out, ConfigOrigins& origins, ConfigFaults& faults)
      : TlsKeysReader(origins, faults), o_(out) {}
  void block(const ConfigValue& v, bool client_port);

 private:
  void first(const ConfigValue& v);
  void verify(const ConfigValue& v);

  TlsOptions& o_;
};

class HubTlsReader : private TlsKeysReader {
 public:
  HubTlsReader(LeafTls& out, ConfigOrigins& origins, ConfigFaults& faults)
      : TlsKeysReader(origins, faults), o_(out) {}
  void block(const ConfigValue& v);

 private:
  LeafTls& o_;
};

std::string pin_fault(std::string_view text) {
  const bool hex =
      std::all_of(text.begin(), text.end(), [](unsigned char c) { return std::isxdigit(c) != 0; });
  if (hex && text.size() == 64) return "";
  return "\"" + std::string(text) +
         "\" does not look like a hex-encoded SHA-256 of a DER encoded SubjectPublicKeyInfo";
}

// true, false, auto, or how long to wait for the client.
void TlsReader::first(const ConfigValue& v) {
  if (v.type == Type::boolean) {
    set(o_.handshake_first, v.boolean ? TlsFirst::always : TlsFirst::never, v.at);
    return;
  }
  if (!expect(v, Type::string)) return;
  const std::string word = proto::lowered(v.text);
  if (word == "true" || word == "on" || word == "false" || word == "off") {
    set(o_.handshake_first, word == "true" || word == "on" ? TlsFirst::always : TlsFirst::never,
        v.at);
    return;
  }
  set(o_.handshake_first, TlsFirst::automatic, v.at);
  if (word == "auto" || word == "auto_fallback") return;
  duration(o_.first_fallback_ns)(v);
}

void TlsReader::verify(const ConfigValue& v) {
  const bool optional = v.type == Type::string && proto::lowered(v.text) == "optional";
  if (!optional && v.type != Type::boolean)
    return error(v.at, "expected 'verify' to be a boolean or 'optional'");
  set(o_.verify, !optional && v.boolean, v.at);
  set(o_.verify_optional, optional, v.at);
}

void TlsKeysReader::certificates(const ConfigValue& v, std::vector<TlsCertificate>& out) {
  if (!expect(v, Type::array)) return;
  out.clear();
  out.reserve(v.items.size());  // fields stay where they are, or their places are lost
  for (const ConfigValue& item : v.items) {
    if (!expect(item, Type::map)) continue;
    TlsCertificate& files = out.emplace_back();
    walk(item, {{"cert_file", text(files.cert_file)}, {"key_file", text(files.key_file)}}, {},
         "tls certs");
    if (files.cert_file.empty() || files.key_file.empty())
      error(item.at, "a certificate of 'certs' needs 'cert_file' and 'key_file'");
  }
}

void TlsReader::block(const ConfigValue& v, bool client_port) {
  if (!expect(v, Type::map)) return;
  o_ = TlsOptions{};
  std::vector<TlsCertificate> single(1);  // to be moved whole, for the same reason
  const auto certs = [this](const ConfigValue& value) { certificates(value, o_.certificates); };
  Table table = {{"cert_file", text(single[0].cert_file)},
                 {"key_file", text(single[0].key_file)},
                 {"ca_file", text(o_.ca_file)},
                 {"verify", [this](const ConfigValue& value) { verify(value); }},
                 {"verify_and_map", boolean(o_.verify_and_map)},
                 {"verify_to_root", boolean(o_.verify_to_root)},
                 {"chain_file", text(o_.chain_file)},
                 {"timeout", seconds(o_.timeout_ns)},
                 {"min_version", version(o_.min_version)},
                 {"cipher_suites", names(o_.cipher_suites, &net::tls_suite_fault)},
                 {"curve_preferences", names(o_.curve_preferences, &net::tls_curve_fault)},
                 {"pinned_certs", names(o_.pinned_certs, &pin_fault)},
                 {"connection_rate_limit", integer(o_.connection_rate_limit, 0, INT32_MAX)},
                 // It is about the certificates of other servers, so a listener has no use for it.
                 {"insecure", [this](const ConfigValue& value) { expect(value, Type::boolean); }},
                 {"certs", certs},
                 {"certificates", certs}};
  for (const char* name : {"handshake_first", "first", "immediate"})
    table[name] = [this, client_port](const ConfigValue& value) {
      if (!client_port)
        return error(value.at, "TLS comes first here anyway: remove 'handshake_first'");
      first(value);
    };
  walk(v, table, kTlsNotBuilt, "tls");
  if (o_.verify_and_map) o_.verify = true;

  note(&o_.certificates, v.at);
  const bool files = !single[0].cert_file.empty() || !single[0].key_file.empty();
  if (files && !o_.certificates.empty())
    error(v.at, "'certs' and 'cert_file' with 'key_file' cannot both be used");
  else if (files && single[0].cert_file.empty())
    error(v.at, "missing 'cert_file' in TLS configuration");
  else if (files && single[0].key_file.empty())
    error(v.at, "missing 'key_file' in TLS configuration");
  else if (files)
    o_.certificates = std::move(single);
  else if (o_.certificates.empty() && client_port)
    set(o_.ended_by_proxy, true, v.at);  // if the file allows clients without TLS, too
  else if (o_.certificates.empty())
    error(v.at, "missing 'cert_file' in TLS configuration");
}

void HubTlsReader::block(const ConfigValue& v) {
  if (!expect(v, Type::map)) return;
  set(o_.enabled, true, v.at);
  const Handler of_listeners = [this](const ConfigValue& value) { expect(value, Type::boolean); };
  const Handler certs = [this](const ConfigValue& value) { certificates(value, o_.certificates); };
  walk(v,
       {{"ca_file", text(o_.ca_file)},
        {"cert_file", text(o_.cert_file)},
        {"key_file", text(o_.key_file)},
        {"certs", certs},
        {"certificates", certs},
        {"handshake_first", boolean(o_.handshake_first)},
        {"first", boolean(o_.handshake_first)},
        {"immediate", boolean(o_.handshake_first)},
        {"insecure", boolean(o_.insecure)},
        {"timeout", seconds(o_.timeout_ns)},
        {"min_version", version(o_.min_version)},
        {"cipher_suites", names(o_.cipher_suites, &net::tls_suite_fault)},
        {"curve_preferences", names(o_.curve_preferences, &net::tls_curve_fault)},
        {"pinned_certs", names(o_.pinned_certs, &pin_fault)},
        {"verify", of_listeners},
        {"verify_and_map", of_listeners}},
       kHubTlsNotBuilt, "tls of a remote of leafnodes");
}

// One list may serve several servers: what the library of this one lacks is no fault while it has
// another of them.
void validate_curves(const Options& all, const TlsOptions& options, const char* block,
                     ConfigFaults& faults) {
  std::vector<std::string> lacking;
  for (const std::string& name : options.curve_preferences)
    if (std::string text = net::tls_curve_lacking(name); !text.empty())
      lacking.push_back(error_at(position_of(all, options.curve_preferences),
                                 std::string(block) + ": " + std::move(text)));
  const bool none = lacking.size() == options.curve_preferences.size();
  for (const std::string& text : lacking)
    (none ? faults.errors : faults.notices).push_back(text + (none ? "" : " and skipped"));
}

void validate_block(const Options& all, const TlsOptions& options, const char* name,
                    ConfigFaults& faults) {
  const auto fault = [&](const ConfigPosition* at, const char* text) {
    faults.errors.push_back(error_at(at, std::string(name) + ": " + text));
  };
  for (const TlsCertificate& files : options.certificates) {
    if (files.cert_file.empty())
      fault(position_of(all, files.key_file), "TLS server certificate must be present");
    else if (files.key_file.empty())
      fault(position_of(all, files.cert_file), "TLS server private key must be present");
  }
  const bool judges = options.verify || options.verify_optional;
  const auto verify = [&] {
    if (options.verify_optional) return position_of(all, options.verify_optional);
    return position_of(all, options.verify_and_map ? options.verify_and_map : options.verify);
  };
  if (options.verify && options.verify_optional)
    fault(verify(), "cannot enable both required and optional client certificate verification");
  if (judges && !options.enabled()) fault(verify(), "'verify' needs a server certificate");
  if (judges && options.ca_file.empty())
    fault(verify(), "'verify' needs a 'ca_file' (the system's authorities are not used)");
  validate_curves(all, options, name, faults);
}

}  // namespace

void read_tls(const ConfigValue& v, bool client_port, TlsOptions& out, ConfigOrigins& origins,
              ConfigFaults& faults) {
  TlsReader(out, origins, faults).block(v, client_port);
}

void read_hub_tls(const ConfigValue& v, LeafTls& out, ConfigOrigins& origins,
                  ConfigFaults& faults) {
  HubTlsReader(out, origins, faults).block(v);
}

Result<std::shared_ptr<const net::TlsContext>> load_hub_tls(
    const LeafTls& tls, const net::TlsContext::PlaceOf& place_of) {
  net::TlsContext::ClientOptions client;
  client.place_of = place_of;
  client.insecure = tls.insecure;
  client.policy.certificates = tls.certificates;
  if (!tls.cert_file.empty()) client.policy.certificates = {{tls.cert_file, tls.key_file}};
  client.policy.min_version = tls.min_version;
  client.policy.cipher_suites = tls.cipher_suites;
  client.policy.curve_preferences = tls.curve_preferences;
  client.policy.pinned_certs = tls.pinned_certs;
  return net::TlsContext::load_client(tls.ca_file, client);
}

void validate_tls(const Options& options, ConfigFaults& faults) {
  const auto fault = [&](std::string text) { faults.errors.push_back(std::move(text)); };
  const WebsocketOptions& websocket = options.websocket;
  validate_block(options, options.tls, "tls", faults);
  const bool by_proxy = options.tls.ended_by_proxy && !options.tls.enabled();
  if (by_proxy && (!options.allow_non_tls || options.tls.handshake_first != TlsFirst::never))
    fault(error_at(position_of(options, options.tls.ended_by_proxy),
                   "missing 'cert_file' in TLS configuration"));
  validate_block(options, websocket.tls, "websocket tls", faults);
  validate_block(options, options.leafnodes.tls, "leafnodes tls", faults);
  validate_block(options, options.mqtt.tls, "mqtt tls", faults);
  for (const ListenerOptions& listener : options.listeners) {
    validate_block(options, listener.tls, "tls of a listener", faults);
    if (listener.tls.ended_by_proxy && !listener.tls.enabled())
      fault(place_of(options, listener.tls.ended_by_proxy) +
            "missing 'cert_file' in TLS configuration");
  }
  if (websocket.enabled() && !websocket.no_tls && !websocket.tls.enabled())
    fault(error_at(position_of(options, websocket.port),
                   "websocket requires TLS configuration, or no_tls: true"));
  const auto https = [&] { return position_of(options, options.https_port); };
  if (options.https_port != 0 && options.http_port != 0)
    fault(contradiction(https(), position_of(options, options.http_port),
                        "set either http or https for monitoring, not both"));
  if (options.https_port != 0 && !options.tls.enabled())
    fault(error_at(https(), "monitoring: a TLS cert and key are required for https"));
}

}  // namespace pipit
