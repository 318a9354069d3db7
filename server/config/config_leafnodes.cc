#include "server/config/config_leafnodes.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/accounts/account.h"
#include "server/accounts/mapping.h"
#include "server/address/host_port.h"
#include "server/config/config_fronts.h"
#include "server/config/config_listeners.h"
#include "server/config/config_reader.h"
#include "server/config/config_tls.h"
#include "server/config/leaf_compression.h"
#include "server/config/leaf_url.h"
#include "server/config/version.h"
#include "server/crypto/nkey.h"

namespace pipit {
namespace {

// It does not repeat the URL, which may contain a secret.
constexpr const char* kInvalidUrl =
    "could not parse a url of leafnodes; percent-encode / ? # and % in a password or token, and @ "
    "in a path";

class LeafnodesReader : private ConfigReader {
 public:
  LeafnodesReader(ConfigOrigins& origins, ConfigFaults& faults)
      : ConfigReader(origins, faults), o_(origins.options.leafnodes) {}

  void block(const ConfigValue& v) {
    if (asks_for_nothing(v) || !expect(v, Type::map)) return;
    Table table = {
        {"remotes", [this](const ConfigValue& value) { remotes(value); }},
        {"dial_timeout", quoted_duration(o_.dial_timeout_ns)},
        {"ping_interval", quoted_duration(o_.ping_interval_ns)},
        {"ping_max", integer(o_.ping_max, 0, INT32_MAX)},
        {"compression", compression(o_.compression)},
        {"listen", listen(o_.host, o_.port)},
        {"host", text(o_.host)},
        {"net", text(o_.host)},
        {"port", integer(o_.port, -1, 65535)},
        {"advertise", text(o_.advertise)},
        {"leafnode_advertise", text(o_.advertise)},
        {"no_advertise", boolean(o_.no_advertise)},
        {"authorization", [this](const ConfigValue& value) { authorization(value); }},
        {"tls",
         [this](const ConfigValue& value) { read_tls(value, true, o_.tls, origins_, faults_); }},
        {"min_version", text(o_.min_version)},
        {"minimum_version", text(o_.min_version)},
        {"isolate_leafnode_interest", boolean(o_.isolate)},
        {"isolate", boolean(o_.isolate)},
        {"trust_sender_header", boolean(o_.trust_sender_header)},
        {"rooms", boolean(o_.rooms)},
        {"write_deadline", quoted_duration(o_.write_deadline_ns)},
        {"write_timeout", write_timeout(o_.write_timeout)}};
    for (const char* key : {"reconnect", "reconnect_delay", "reconnect_interval"})
      table[key] = quoted_duration(o_.reconnect_ns);
    walk(v, table, {}, "leafnodes");
  }

 private:
  // One user, or a list of them.
  void authorization(const ConfigValue& v) {
    if (!expect(v, Type::map)) return;
    std::vector<LeafUser> single(1);
    LeafUser& one = single[0];
    Table table = table_of(one);
    ConfigPosition account_at;
    const ConfigValue* restriction = nullptr;  // a password, which needs a user
    table["pass"] = table["password"] = [&](const ConfigValue& value) {
      restriction = &value;
      credential(one.password)(value);
    };
    table["account"] = [&](const ConfigValue& value) {
      account_at = value.at;
      text(one.account)(value);
    };
    table["nkey"] = credential(one.nkey);
    table["timeout"] = seconds(o_.login_timeout_ns);
    table["users"] = [this](const ConfigValue& value) {
      if (!expect(value, Type::array)) return;
      if (value.items.empty()) set(o_.require_login, true, value.at);
      make_room(o_.users, value.items.size());
      o_.users.resize(value.items.size());
      note(&o_.users, value.at);
      for (size_t i = 0; i < value.items.size(); ++i)
        if (expect(value.items[i], Type::map))
          walk(value.items[i], table_of(o_.users[i]), {}, "users of leafnodes");
    };
    walk(v, table, {}, "authorization of leafnodes");
    if (one.name.empty() && one.nkey.empty()) {
      if (o_.users.empty() && restriction != nullptr)
        error(restriction->at,
              "without a user, this block would not restrict leaf nodes; add one, or remove the "
              "block");
      for (LeafUser& user : o_.users) user.proxy_required |= one.proxy_required;
      if (one.max_msgs_per_second != 0 || one.max_bytes_per_second != 0)
        error(v.at, "max_msgs_per_second and max_bytes_per_second belong to a user of leafnodes");
      if (one.account.empty()) return;
      set(o_.account, one.account, account_at);
      if (!o_.users.empty())
        faults_.notices.push_back(
            v.at.error("`account` has no effect beside `users`: each user names its own"));
      return;
    }
    if (!o_.users.empty())
      return error(v.at, "a single user and a list of users cannot both be used");
    o_.users = std::move(single);
    note(&o_.users, v.at);
  }
  Table table_of(LeafUser& user) {
    return {{"user", credential(user.name)},
            {"username", credential(user.name)},
            {"pass", credential(user.password)},
            {"password", credential(user.password)},
            {"account", text(user.account)},
            {"proxy_required", boolean(user.proxy_required)},
            {"max_msgs_per_second", integer(user.max_msgs_per_second, 0, kNsPerSecond)},
            {"max_bytes_per_second", integer(user.max_bytes_per_second, 0, int64_t{1} << 40)}};
  }
  // A mode, or a block with `mode` and `rtt_thresholds`.
  Handler compression(LeafCompression& out) {
    const Handler mode = [this, &out](const ConfigValue& v) {
      using Mode = LeafCompression::Mode;
      if (v.type == Type::boolean)
        return set(out.mode, v.boolean ? Mode::s2_auto : Mode::off, v.at);
      if (!expect(v, Type::string)) return;
      const std::optional<Mode> named = parse_compression_mode(proto::lowered(v.text));
      if (!named) return error(v.at, "unsupported compression mode " + proto::quoted(v.text));
      set(out.mode, *named, v.at);
    };
    const Handler thresholds = [this, &out](const ConfigValue& v) {
      if (!expect(v, Type::array)) return;
      out.rtt_thresholds_ns.resize(v.items.size());
      note(&out.rtt_thresholds_ns, v.at);
      for (size_t i = 0; i < v.items.size(); ++i) duration(out.rtt_thresholds_ns[i])(v.items[i]);
    };
    return [this, &out, mode, thresholds](const ConfigValue& v) {
      if (asks_for_nothing(v)) return set(out.mode, LeafCompression::Mode::off, v.at);
      if (v.type != Type::map) return mode(v);
      Table table = {{"mode", mode}};
      for (const char* key : {"rtt_thresholds", "thresholds", "rtts", "rtt"})
        table[key] = thresholds;
      walk(v, table, {}, "compression of leafnodes");
    };
  }
  void remotes(const ConfigValue& v) {
    if (!expect(v, Type::array)) return;
    make_room(o_.remotes, v.items.size());
    o_.remotes.resize(v.items.size());
    note(&o_.remotes, v.at);
    for (size_t i = 0; i < v.items.size(); ++i) remote(v.items[i], o_.remotes[i]);
  }
  void remote(const ConfigValue& v, LeafRemote& out) {
    if (!expect(v, Type::map)) return;
    note(&out.account, v.at);
    const Handler urls = [this, &out](const ConfigValue& value) {
      strings(value, out.urls);
      for (const std::string& url : out.urls)
        if (!parse_leaf_url(url)) error(value.at, kInvalidUrl);
    };
    const Handler imports = subjects(out.deny_imports), exports = subjects(out.deny_exports);
    const Handler no_effect = [](const ConfigValue&) {};
    const Table table = {
        {"url", urls},
        {"urls", urls},
        {"account", text(out.account)},
        {"local", text(out.account)},
        {"creds", text(out.credentials)},
        {"credentials", text(out.credentials)},
        {"nkey", seed(out.nkey)},
        {"seed", seed(out.nkey)},
        {"tls", [this, &out](
                    const ConfigValue& value) { read_hub_tls(value, out.tls, origins_, faults_); }},
        {"deny_imports", imports},
        {"deny_import", imports},
        {"deny_exports", exports},
        {"deny_export", exports},
        {"no_randomize", boolean(out.no_randomize)},
        {"dont_randomize", boolean(out.no_randomize)},
        {"disabled", boolean(out.disabled)},
        {"ignore_discovered_servers", boolean(out.ignore_discovered_servers)},
        {"request_isolation", boolean(out.request_isolation)},
        {"hub", boolean(out.hub)},
        {"first_info_timeout", quoted_duration(out.first_info_timeout_ns)},
        {"dial_timeout", quoted_duration(out.dial_timeout_ns)},
        {"compression", compression(out.compression)},
        {"outbox", [this, &out](const ConfigValue& value) { outbox(value, out.outbox); }},
        // These keys matter only for clusters, and for servers with their own leaf nodes.
        {"jetstream_cluster_migrate", no_effect},
        {"js_cluster_migrate", no_effect},
        {"isolate_leafnode_interest", boolean(out.isolate)},
        {"isolate", boolean(out.isolate)},
        {"trust_sender_header", boolean(out.trust_sender_header)},
        {"rooms", boolean(out.rooms)},
        {"proxy", [this, &out](const ConfigValue& value) { proxy(value, out.proxy); }},
        // Frames are masked, which every hub accepts.
        {"ws_no_masking", no_effect},
        {"websocket_no_masking", no_effect},
        {"ws_compress", boolean(out.ws_compression)},
        {"ws_compression", boolean(out.ws_compression)},
        {"websocket_compress", boolean(out.ws_compression)},
        {"websocket_compression", boolean(out.ws_compression)}};
    walk(v, table, {}, "a remote of leafnodes");
  }
  void proxy(const ConfigValue& v, LeafProxy& out) {
    constexpr std::string_view kNotBuilt[] = {"tls"};
    if (!expect(v, Type::map)) return;
    walk(v,
         {{"url", text(out.url)},
          {"username", text(out.user)},
          {"password", text(out.password)},
          {"timeout", quoted_duration(out.timeout_ns)}},
         kNotBuilt, "proxy of a remote of leafnodes");
  }
  void outbox(const ConfigValue& v, LeafOutbox& out) {
    if (!expect(v, Type::map)) return;
    const Table table = {{"subjects", subjects(out.subjects)},
                         {"max_bytes", integer(out.max_bytes, int64_t{0}, INT64_MAX)},
                         {"max_age", quoted_duration(out.max_age_ns)},
                         {"stream", text(out.stream)},
                         {"ordered", boolean(out.ordered)}};
    walk(v, table, {}, "the outbox of a remote of leafnodes");
    if (out.subjects.empty()) error(v.at, "the outbox of a remote of leafnodes needs subjects");
  }
  Handler subjects(std::vector<std::string>& out) {
    return [this, &out](const ConfigValue& v) {
      strings(v, out);
      for (const std::string& subject : out)
        if (!proto::is_valid_subject(subject))
          error(v.at, "subject " + proto::quoted(subject) + " is not a valid subject");
    };
  }
  // The error must not contain the seed.
  Handler seed(std::string& out) {
    return [this, &out](const ConfigValue& v) {
      text(out)(v);
      const auto pair = nkey::KeyPair::from_seed(out);
      if (nkey::built() && (!pair || pair->kind() != nkey::Kind::user))
        error(v.at, "the value is not a user nkey seed");
    };
  }
  LeafnodeOptions& o_;
};

}  // namespace

void read_leafnodes(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults) {
  LeafnodesReader(origins, faults).block(v);
}

namespace {

bool has_local_account(const Options& options, const std::string& name) {
  return name.empty() || name == Accounts::kGlobal ||
         name == (options.system_account.empty() ? "$SYS" : options.system_account) ||
         std::ranges::find(options.accounts, name) != options.accounts.end();
}

void validate_compression(const Options& options, const LeafCompression& compression,
                          ConfigFaults& faults) {
  if (const std::string_view fault = fault_of_thresholds(compression.rtt_thresholds_ns);
      !fault.empty())
    faults.errors.push_back(error_at(position_of(options, compression.rtt_thresholds_ns), fault));
}

void validate_hub(const Options& options, ConfigFaults& faults) {
  const LeafnodeOptions& hub = options.leafnodes;
  const auto fault = [&](const ConfigPosition* at, std::string_view text) {
    faults.errors.push_back(error_at(at, text));
  };
  if (!hub.advertise.empty() && !parse_host_port(hub.advertise))
    fault(position_of(options, hub.advertise),
          "unable to parse 'advertise' of leafnodes: " + proto::quoted(hub.advertise));
  if (!hub.min_version.empty() && !parse_version(hub.min_version))
    fault(position_of(options, hub.min_version),
          "invalid leafnode's minimum version: " + proto::quoted(hub.min_version));
  if (options.operators.enabled() && (!hub.users.empty() || hub.require_login))
    fault(position_of(options, hub.users, hub.require_login),
          "operator mode does not allow specifying users in leafnode config");
  else if (hub.require_login && hub.users.empty())
    faults.notices.push_back(error_at(position_of(options, hub.require_login),
                                      "an empty list of users admits no leaf node; add a user"));
  const auto check_account = [&](const std::string& name) {
    if (!options.operators.enabled() && !has_local_account(options, name))
      fault(position_of(options, name), "cannot find local account " + proto::quoted(name) +
                                            " specified in leafnode authorization");
  };
  check_account(hub.account);
  if (options.operators.enabled() && serves(options, ListenerOptions::Protocol::leaf) &&
      !hub.account.empty() && !nkey::is_public(hub.account, nkey::Kind::account))
    fault(position_of(options, hub.account),
          "in operator mode the account of leafnodes has to be a public key");
  for (const LeafUser& user : hub.users) {
    const ConfigPosition* const at = position_of(options, user.name, user.nkey, hub.users);
    if (user.name.empty() == user.nkey.empty())
      fault(at, "a user of leafnodes needs either a name or an nkey");
    if (!user.nkey.empty() && !nkey::is_public(user.nkey, nkey::Kind::user))
      fault(position_of(options, user.nkey, hub.users),
            "Not a valid public nkey for leafnode authorization");
    if (user.max_msgs_per_second < 0 || user.max_bytes_per_second < 0)
      fault(at, "a limit cannot be negative; use 0 for no limit");
    check_account(user.account);
  }
}

// Rejects a subject with which the outbox's stream could not be created, because its messages would
// then never cross the link. `taken`: the subjects of the account's earlier outboxes.
std::string fault_of_outbox_subject(const std::string& subject,
                                    const std::vector<std::string>& taken) {
  const auto covers = [&](std::string_view api, std::string_view but_not) {
    return proto::collide(subject, api) && !proto::is_subset(subject, but_not);
  };
  const std::string named = "subject " + proto::quoted(subject) + " of an outbox overlaps with ";
  if (covers("$JS.>", "$JS.EVENT.>") || covers("$SYS.>", "$SYS.ACCOUNT.>") ||
      proto::collide(subject, "$JSC.>") || proto::collide(subject, "$NRG.>"))
    return named + "the server's own subjects";
  for (const std::string& other : taken)
    if (proto::collide(subject, other)) return named + proto::quoted(other);
  return {};
}

void validate_remote_tls(const Options& options, const LeafTls& tls, ConfigFaults& faults) {
  // The files are loaded from a copy of the options, so a field is found by its text.
  const std::string* blamed = &tls.ca_file;
  const auto blame = [&](const std::string& file) {
    const auto compare = [&](const auto& pair) {
      if (file == pair.key_file) blamed = &pair.key_file;
      if (file == pair.cert_file) blamed = &pair.cert_file;
    };
    for (const TlsCertificate& pair : tls.certificates) compare(pair);
    compare(tls);
    return std::string();
  };
  LeafTls tried = tls;
  tried.insecure |= tls.ca_file.empty();  // the system's authorities may still be installed
  if (const auto loaded = load_hub_tls(tried, blame);
      !loaded.ok() && loaded.error().code != Errc::not_built)
    faults.errors.push_back(error_at(position_of(options, *blamed, tls.enabled),
                                     "tls of a remote of leafnodes: " + loaded.error().text));
}

}  // namespace

void validate_leafnodes(const Options& options, ConfigFaults& faults) {
  validate_hub(options, faults);
  validate_fronts(options, faults);
  validate_compression(options, options.leafnodes.compression, faults);
  std::set<std::string> seen, outboxes;
  std::map<std::string, std::vector<std::string>> outbox_subjects;  // by account
  for (const LeafRemote& remote : options.leafnodes.remotes) {
    const auto fault = [&](const auto& field, std::string_view text) {
      faults.errors.push_back(error_at(
          position_of(options, field, remote.urls, remote.account, options.leafnodes.remotes),
          text));
    };
    validate_compression(options, remote.compression, faults);
    if (remote.urls.empty()) fault(remote.urls, "a remote of leafnodes needs a url");
    for (const std::vector<std::string>* denied : {&remote.deny_imports, &remote.deny_exports}) {
      std::string bad_function;
      for (const std::string& subject : *denied)
        (void)expand_account_hash(subject, remote.account, {}, bad_function, "any");
      if (!bad_function.empty()) fault(*denied, "deny_imports or deny_exports: " + bad_function);
    }
    if (const LeafProxy& proxy = remote.proxy; !proxy.url.empty()) {
      if (!parse_proxy_url(proxy.url))
        fault(proxy.url,
              "proxy URL scheme must be http, and a host is needed; credentials belong in username "
              "and password");
      if (proxy.user.empty() != proxy.password.empty())
        fault(proxy.user.empty() ? proxy.password : proxy.user,
              "proxy username and password must both be specified or both be empty");
    }
    size_t websockets = 0;
    std::string name = remote.account + '\n' + remote.credentials;
    for (const std::string& text : remote.urls) {
      const auto url = parse_leaf_url(text);
      if (!url) fault(remote.urls, kInvalidUrl);
      if (url && url->websocket) ++websockets;
      name += '\n' + text;
    }
    if (websockets != 0 && websockets != remote.urls.size())
      fault(remote.urls,
            "a remote of leafnodes cannot have a mix of websocket and non-websocket urls");
    if (remote.tls.cert_file.empty() != remote.tls.key_file.empty())
      fault(remote.tls.cert_file.empty() ? remote.tls.key_file : remote.tls.cert_file,
            "tls of a remote of leafnodes needs both cert_file and key_file, or none");
    if (!remote.tls.cert_file.empty() && !remote.tls.certificates.empty())
      fault(remote.tls.cert_file, "'certs' and 'cert_file' with 'key_file' cannot both be used");
    if (remote.tls.enabled) validate_remote_tls(options, remote.tls, faults);
    if (!seen.insert(name).second) fault(remote.urls, "duplicate remote in leafnodes");
    if (!remote.credentials.empty() && !remote.nkey.empty())
      fault(remote.nkey, "a remote of leafnodes cannot have both credentials and an nkey");
    if (const LeafOutbox& outbox = remote.outbox; !outbox.subjects.empty()) {
      if (!options.jetstream.enabled)
        fault(outbox.subjects, "the outbox of a remote of leafnodes needs jetstream");
      if (outbox.stream.empty() || outbox.stream.find_first_of(" .*>/\\\t") != std::string::npos)
        fault(outbox.stream,
              "the stream of an outbox needs a name without spaces, '.', '*', '>' and '/'");
      const std::string account(remote.account.empty() ? Accounts::kGlobal : remote.account);
      if (!outboxes.insert(account + ' ' + outbox.stream).second)
        fault(outbox.stream, "two outboxes of an account need different streams: set `stream`");
      std::vector<std::string>& taken = outbox_subjects[account];
      for (const std::string& subject : outbox.subjects) {
        if (const std::string text = fault_of_outbox_subject(subject, taken); !text.empty())
          fault(outbox.subjects, text);
        taken.push_back(subject);
      }
    }
    if (options.operators.enabled()) {
      if (!nkey::is_public(remote.account, nkey::Kind::account))
        fault(remote.account,
              "in operator mode each remote of leafnodes needs an account: its public key");
    } else if (!has_local_account(options, remote.account)) {
      fault(remote.account, "cannot find local account " + proto::quoted(remote.account) +
                                " specified in leafnode remote");
    }
  }
}

}  // namespace pipit
