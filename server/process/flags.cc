#include "server/process/flags.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>

#include "protocol/ascii.h"
#include "server/address/host_port.h"
#include "server/config/config_advice.h"
#include "server/config/config_cluster.h"
#include "server/config/config_origins.h"
#include "server/config/own_routes.h"
#include "server/process/adjust_options.h"
#include "server/threads/mailbox.h"

namespace pipit {
namespace {

using Apply = std::function<void(Options&, ProcessOptions&)>;

struct Parsed {
  Flags flags;
  std::string name, value;  // of the flag at hand
  std::string cluster_listen;
  std::vector<std::string> routes;

  void fail(std::string text) {
    if (flags.action != Flags::Action::run) return;
    flags.action = Flags::Action::fail;
    flags.error = std::move(text);
  }
  void apply(Apply f) { flags.overrides.push_back(std::move(f)); }
  std::optional<int64_t> number(int64_t low, int64_t high) {
    int64_t n = 0;
    const auto [end, status] = std::from_chars(value.data(), value.data() + value.size(), n);
    if (status != std::errc() || end != value.data() + value.size()) {
      flags.action = Flags::Action::bad_usage;
      flags.error = "invalid value \"" + value + "\" for flag -" + name;
      return std::nullopt;
    }
    if (n >= low && n <= high) return n;
    fail("flag -" + name + " must be between " + std::to_string(low) + " and " +
         std::to_string(high));
    return std::nullopt;
  }
};

using Handle = std::function<void(Parsed&)>;

struct Flag {
  std::vector<std::string_view> names;
  bool boolean;
  Handle handle;
};

template <class Holder>
Holder& of(Options& options, ProcessOptions& process) {
  if constexpr (std::is_same_v<Holder, Options>)
    return options;
  else
    return process;
}

// Flags that are one field each.
template <class Holder>
Handle text(std::string Holder::* field) {
  return [field](Parsed& p) {
    p.apply([field, v = p.value](Options& o, ProcessOptions& process) {
      of<Holder>(o, process).*field = v;
    });
  };
}

template <class Holder, class Number>
Handle number(Number Holder::* field, int64_t low, int64_t high) {
  return [=](Parsed& p) {
    if (const auto n = p.number(low, high))
      p.apply([field, n](Options& o, ProcessOptions& process) {
        of<Holder>(o, process).*field = static_cast<Number>(*n);
      });
  };
}

// Or several at once.
template <class Holder, class... More>
Handle yes_or_no(bool Holder::* field, More... more) {
  return [=](Parsed& p) {
    p.apply([=, v = p.value != "false"](Options& o, ProcessOptions& process) {
      Holder& holder = of<Holder>(o, process);
      holder.*field = v;
      ((holder.*more = v), ...);
    });
  };
}

void no_profile(Parsed& p) {
  if (p.value != "false" && p.value != "0" && !p.value.empty())
    p.flags.notices.push_back("flag -" + p.name + ": " + kNoProfile);
}

// Flags of a cluster that only --routes would fill.
void alone_in_cluster(Parsed& p) {
  if (p.name == "cluster" || p.name == "cluster_listen") p.cluster_listen = p.value;
  if (p.name == "cluster_name")
    p.apply([v = p.value](Options& o, ProcessOptions&) { o.cluster_name = v; });
  if (p.value != "false" && p.value != "0" && !p.value.empty() && p.flags.notices.empty())
    p.flags.notices.push_back("flag -" + p.name + ": " + kAloneInCluster);
}

// "nats://a:6222,nats://b:6222"; no value, as from a variable that is not set, asks for nothing.
void set_routes(Parsed& p) {
  p.routes.clear();
  if (p.value == "0" || p.value == "false") return;
  for (size_t at = 0; at < p.value.size();) {
    const size_t end = std::min(p.value.find(',', at), p.value.size());
    if (end > at) p.routes.push_back(p.value.substr(at, end - at));
    at = end + 1;
  }
}

// As the block `cluster` of a configuration is judged.
void judge_routes(Parsed& p) {
  if (p.routes.empty() || p.flags.action != Flags::Action::run) return;
  const size_t colon = p.cluster_listen.rfind(':');
  int port = 0;
  if (colon != std::string::npos)
    std::from_chars(p.cluster_listen.data() + colon + 1,
                    p.cluster_listen.data() + p.cluster_listen.size(), port);
  if (const std::string other = foreign_route(p.routes, port); !other.empty())
    p.fail("flag -routes asks for a cluster, which is not supported: the route " + other +
           " leads to another server" + unsupported_key_advice("routes"));
  else
    p.flags.notices = {std::string("flag -routes: ") + kOnlyMember};
}

// A token wins over a user, whichever the file or the command line names, as with nats-server.
Handle credential(std::string Authorization::* field) {
  return [field](Parsed& p) {
    if (p.value.empty())
      return p.fail("flag -" + p.name +
                    " cannot be empty; set a value or its variable, or omit the flag");
    p.apply([field, v = p.value](Options& o, ProcessOptions&) {
      Authorization& a = o.authorization;
      a.*field = v;
      if (!a.token.empty()) a.user = a.password = "";
    });
  };
}

// The one that flags are about.
TlsCertificate& tls_certificate(Options& options) {
  if (options.tls.certificates.empty()) options.tls.certificates.emplace_back();
  return options.tls.certificates.front();
}

Handle certificate(std::string TlsCertificate::* field) {
  return [field](Parsed& p) {
    p.apply([field, v = p.value](Options& o, ProcessOptions&) { tls_certificate(o).*field = v; });
  };
}

void set_host(Parsed& p) {
  p.apply([v = p.value](Options& o, ProcessOptions&) { o.host = v; });
}

// The container image sets the variable, because there each client seems to come from another machine. Unlike -a, it
// replaces no host that the user has written. The monitoring port gets the client port's host as its own, so it is
// open also if clients need a login.
void apply_default_host(Options& options) {
  const char* const given = std::getenv("PIPIT_DEFAULT_HOST");
  if (given == nullptr) return;
  const auto fill = [given](std::string& host, int port) {
    if (host.empty() && port != 0) host = given;
  };
  fill(options.host, options.port);
  if (options.http_host.empty() && options.monitor_port() != 0) options.http_host = options.host;
  fill(options.websocket.host, options.websocket.port);
  fill(options.mqtt.host, options.mqtt.port);
  fill(options.leafnodes.host, options.leafnodes.port);
  for (ListenerOptions& listener : options.listeners) fill(listener.host, listener.port);
}

void set_port(Parsed& p) {
  if (const auto n = p.number(-1, 65535))
    p.apply([n](Options& o, ProcessOptions&) {
      o.port = *n == 0 ? Options().port : static_cast<int>(*n);
    });
}

// "8222" or "10.0.0.5:8222". A port alone keeps the host of the file.
Handle monitor_address(int Options::* port) {
  return [port](Parsed& p) {
    const std::optional<HostPort> address = parse_host_port(p.value);
    if (!address || !address->port) return number(port, -1, 65535)(p);
    p.apply([port, host = address->host, n = *address->port](Options& o, ProcessOptions&) {
      if (!host.empty()) o.http_host = host;
      o.*port = n;
    });
  };
}

void set_reactors(Parsed& p) {
  if (const auto n = p.number(1, Mailbox::kMaxReactors))
    p.apply([n](Options& o, ProcessOptions& process) {
      o.reactors = static_cast<uint32_t>(*n);
      process.reactors_given = true;
    });
}

// With the suffixes of a configuration.
void set_memory_limit(Parsed& p) {
  const Result<Options> read = parse_options("memory_limit: " + p.value);
  if (!read.ok() || p.value.find_first_of(" ,;\n") != std::string::npos)
    return p.fail("flag -" + p.name + " needs a size such as 64MB, or -1 for no limit");
  p.apply(
      [bytes = read.value().memory_limit](Options& o, ProcessOptions&) { o.memory_limit = bytes; });
}

void set_tls(Parsed& p) {
  p.apply([v = p.value != "false"](Options& o, ProcessOptions&) {
    if (v)
      tls_certificate(o);
    else
      o.tls = {};  // whatever the file says
  });
}

void set_tls_verify(Parsed& p) {
  p.apply([v = p.value](Options& o, ProcessOptions&) {
    if (v != "false") tls_certificate(o);
    o.tls.verify = v == "true";
    o.tls.verify_optional = v == "optional";
  });
}

const std::vector<Flag>& all_flags() {
  using O = Options;
  using P = ProcessOptions;
  static const std::vector<Flag> flags = {
      {{"a", "addr", "net"}, false, &set_host},
      {{"p", "port"}, false, &set_port},
      {{"n", "name", "server_name"}, false, text(&O::server_name)},
      {{"client_advertise"}, false, text(&O::client_advertise)},
      {{"m", "http_port"}, false, monitor_address(&O::http_port)},
      {{"ms", "https_port"}, false, monitor_address(&O::https_port)},
      {{"reactors"}, false, &set_reactors},
      {{"memory_limit"}, false, &set_memory_limit},
      {{"user"}, false, credential(&Authorization::user)},
      {{"pass"}, false, credential(&Authorization::password)},
      {{"auth"}, false, credential(&Authorization::token)},
      {{"c", "config"}, false, [](Parsed& p) { p.flags.config_file = p.value; }},
      {{"t"}, true, [](Parsed& p) { p.flags.test_config = p.value != "false"; }},
      {{"test_reload"}, false, [](Parsed& p) { p.flags.test_reload = p.value; }},
      {{"sl", "signal"}, false, [](Parsed& p) { p.flags.signal = p.value; }},
      {{"P", "pid"}, false, text(&P::pid_file)},
      {{"ports_file_dir"}, false, text(&P::ports_file_dir)},
      {{"l", "log"}, false, text(&P::log_file)},
      {{"log_size_limit"}, false, number(&P::log_size_limit, 0, INT64_MAX)},
      {{"max_traced_msg_len"}, false, number(&O::max_traced_msg_len, 0, INT32_MAX)},
      {{"T", "logtime"}, true, yes_or_no(&P::logtime)},
      {{"logtime_utc"}, true, yes_or_no(&P::logtime_utc)},
      {{"log_json"}, true, yes_or_no(&P::log_json)},
      {{"D", "debug"}, true, yes_or_no(&O::debug)},
      {{"V", "trace"}, true, yes_or_no(&O::trace)},
      {{"VV"}, true, yes_or_no(&O::trace, &O::trace_verbose)},
      {{"DV"}, true, yes_or_no(&O::debug, &O::trace)},
      {{"DVV"}, true, yes_or_no(&O::debug, &O::trace, &O::trace_verbose)},
      {{"tls"}, true, &set_tls},
      {{"tlsverify"}, true, &set_tls_verify},
      {{"tlscert"}, false, certificate(&TlsCertificate::cert_file)},
      {{"tlskey"}, false, certificate(&TlsCertificate::key_file)},
      {{"tlscacert"},
       false,
       [](Parsed& p) {
         p.apply([v = p.value](Options& o, ProcessOptions&) { o.tls.ca_file = v; });
       }},
      {{"js", "jetstream"},
       true,
       [](Parsed& p) {
         p.apply(
             [v = p.value != "false"](Options& o, ProcessOptions&) { o.jetstream.enabled = v; });
       }},
      {{"sd", "store_dir"},
       false,
       [](Parsed& p) {
         p.apply([v = p.value](Options& o, ProcessOptions&) { o.jetstream.store_dir = v; });
       }},
      {{"import_nats_store"},
       true,
       [](Parsed& p) {
         p.apply([v = p.value != "false"](Options& o, ProcessOptions&) {
           o.jetstream.import_nats_store = v;
         });
       }},
      {{"s", "syslog"}, true, yes_or_no(&P::syslog)},
      {{"r", "remote_syslog"}, false, text(&P::remote_syslog)},
      {{"no_advertise"}, true, &alone_in_cluster},
      {{"routes"}, false, &set_routes},
      {{"profile"}, false, &no_profile},
      {{"cluster", "cluster_listen", "cluster_name", "cluster_advertise", "connect_retries"},
       false,
       &alone_in_cluster},
      {{"h", "help", "help_tls"}, true, [](Parsed& p) { p.flags.action = Flags::Action::help; }},
      {{"v", "version"}, true, [](Parsed& p) { p.flags.action = Flags::Action::version; }},
      {{"commit"}, true, [](Parsed& p) { p.flags.action = Flags::Action::commit; }},
  };
  return flags;
}

const Flag* find_flag(std::string_view name) {
  for (const Flag& flag : all_flags())
    if (std::find(flag.names.begin(), flag.names.end(), name) != flag.names.end()) return &flag;
  return nullptr;
}

bool is_boolean_text(std::string_view text) {
  constexpr std::array<std::string_view, 12> kAll = {"1", "t", "T", "true",  "TRUE",  "True",
                                                     "0", "f", "F", "false", "FALSE", "False"};
  return std::find(kAll.begin(), kAll.end(), text) != kAll.end();
}

std::string flag_advice(std::string_view name) {
  std::vector<std::string_view> known;
  for (const Flag& flag : all_flags())
    known.insert(known.end(), flag.names.begin(), flag.names.end());
  return spelling_advice(name, known, "--");
}

std::string command_advice(std::string_view word) {
  if (is_boolean_text(word)) return "; a switch takes its value after '=', as in -js=true";
  if (word.find_first_of("./\\") != word.npos) return "; a configuration file is given with -c";
  if (word == "start" || word == "run" || word == "serve" || word == "server")
    return "; the server starts without a command";
  if (word == "stop" || word == "reload")
    return "; write --signal " + std::string(word == "stop" ? "term" : word);
  return {};
}

}  // namespace

Options default_options() {
  Options options;
  options.jetstream.import_nats_store = true;
  return options;
}

Flags parse_flags(const std::vector<std::string>& args) {
  Parsed p;
  const auto bad = [&p](std::string text) {
    p.flags.action = Flags::Action::bad_usage;
    p.flags.error = std::move(text);
  };
  for (size_t i = 0; i < args.size() && p.flags.action == Flags::Action::run; ++i) {
    std::string_view arg = args[i];
    const bool no_more_flags = arg == "--";
    if (no_more_flags && ++i == args.size()) break;
    if (no_more_flags) arg = args[i];
    if (no_more_flags || arg.size() < 2 || arg[0] != '-') {
      if (arg == "version")
        p.flags.action = Flags::Action::version;
      else if (arg == "help")
        p.flags.action = Flags::Action::help;
      else
        p.fail("unrecognized command: \"" + std::string(arg) + "\"" + command_advice(arg));
      break;
    }
    arg.remove_prefix(arg[1] == '-' ? 2 : 1);
    const size_t equals = arg.find('=');
    p.name = arg.substr(0, equals);
    if (p.name.empty() || p.name[0] == '-') {
      bad("bad flag syntax: " + args[i]);
      break;
    }
    const Flag* flag = find_flag(p.name);
    if (flag == nullptr) {
      bad("flag provided but not defined: -" + p.name + flag_advice(p.name));
      break;
    }
    if (equals != std::string_view::npos) {
      p.value = arg.substr(equals + 1);
      if (p.name == "tlsverify" && proto::lowered(p.value) == "optional") {
        p.value = "optional";
        flag->handle(p);
        continue;
      }
      if (flag->boolean && !is_boolean_text(p.value)) {
        bad("invalid boolean value \"" + p.value + "\" for -" + p.name);
        break;
      }
      if (flag->boolean) {
        const char first = p.value[0];
        p.value = first == '1' || first == 't' || first == 'T' ? "true" : "false";
      }
    } else if (flag->boolean) {
      p.value = "true";
    } else if (i + 1 < args.size()) {
      p.value = args[++i];
    } else {
      bad("flag needs an argument: -" + p.name);
      break;
    }
    flag->handle(p);
  }
  judge_routes(p);
  return std::move(p.flags);
}

std::string usage_text(const std::string& program) {
  return "Usage: " + program + R"( [options]

Server:
    -a, --addr, --net HOST        listen on HOST (default: all addresses, but other machines need a login)
    -p, --port PORT               listen for clients on PORT (default 4222, -1: any free port)
    -n, --name NAME               server name (default: the server id)
    -P, --pid FILE                write the process id to FILE
    -m, --http_port [HOST:]PORT   serve monitoring on PORT; with HOST, also to other machines
    -ms, --https_port [HOST:]PORT the same over HTTPS
    -c, --config FILE             configuration file
    -t                            check the configuration and exit
        --test_reload FILE        with -t: check that a reload can apply FILE (exit code 3 if not)
    -sl, --signal SIGNAL[=PID]    send to a running server: ldm, stop, quit, term, reopen, reload
    -js, --jetstream              enable JetStream
    -sd, --store_dir DIR          JetStream storage directory
        --import_nats_store=false do not import a nats-server's streams from DIR on the first start
        --client_advertise H:P    address to advertise to clients
        --ports_file_dir DIR      write the listening ports to a file in DIR
        --reactors N              threads that serve connections (default: one per usable CPU, up to 64)
        --memory_limit SIZE       memory limit, such as 64MB (default: derived from the cgroup)

Logging:
    -l, --log FILE                log to FILE instead of stderr
    -s, --syslog                  log to the local syslog
    -r, --remote_syslog ADDRESS   log to a remote syslog: udp://HOST:PORT, tcp://HOST:PORT, unix:///PATH
    -T, --logtime[=false]         timestamp each line (default true)
        --logtime_utc             use UTC for timestamps
        --log_json                write each line as a JSON object
        --log_size_limit BYTES    rotate the log file at this size
        --max_traced_msg_len N    truncate traced messages to N bytes
    -D, --debug   -V, --trace     more output; -DV both, -VV and -DVV verbose

Authorization:
        --user NAME --pass SECRET   or   --auth TOKEN

TLS:
        --tls                     enable TLS; needs --tlscert FILE --tlskey FILE
        --tlsverify[=optional]    require a client certificate signed by --tlscacert FILE
                                  (optional: also accept clients without a certificate)

Other:
    -h, --help    -v, --version
        --commit                  print the commit from which this program was built
    check DIR [--repair]          verify all stream data in DIR while the server is stopped;
                                  exit code 0: intact or repaired, 1: damaged, 2: not checked
        --account NAME            with --repair: the account of streams that have lost their definition
        --give-up-unreadable      with --repair: count blocks that the disk keeps failing to read as lost
        --restore-ambiguous       with --repair: also restore ranges that may include deleted messages
        --accept-losses           with --repair: stop reporting the messages that are lost
        --compact                 remove the payloads of deleted messages from the files
    import DIR [-c FILE] [-sd DIR]  copy the streams of a stopped nats-server from its store
                                  directory DIR; exit code 0: all copied, 1: some copied, 2: none copied
        --nats_config FILE        its configuration, for the key of an encrypted store
    import MOSQUITTO.CONF         print a configuration with its listeners, users and ACL file;
                                  exit code 0: done, 1: lines that affect devices are left out, 2: failed
    export DIR [DOMAIN]           rewrite the MQTT sessions in the backup DIR for a nats-server with that
                                  JetStream domain; exit code 0: done, 1: failed, 2: bad arguments

The flags of nats-server for clusters and profiles only cause a warning. Routes to other servers are refused.
)";
}

void apply_flags(const Flags& flags, Options& options, ProcessOptions& process) {
  for (const auto& apply : flags.overrides) apply(options, process);
  apply_default_host(options);
  adjust_options(options);
  if (options.origins == nullptr) return;
  // No other thread has them yet.
  std::const_pointer_cast<ConfigOrigins>(options.origins)
      ->files.push_back(process.log_file.empty() ? "/dev/stderr" : process.log_file);
}

}  // namespace pipit
