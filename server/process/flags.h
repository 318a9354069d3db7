// Flags: nats-server's command line, in Go's flag style: one or two dashes, -f=value or -f value,
// booleans alone or as -f=false. The command line wins over the configuration file.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "pipit/options.h"
#include "server/config/config.h"

namespace pipit {

struct Flags {
  enum class Action : uint8_t {
    run,
    help,       // print usage, exit 0
    version,    // print the version, exit 0
    commit,     // print the commit, exit 0
    bad_usage,  // print `error` and usage; exit 0 as nats-server does
    fail,       // print `error`, exit 1
  };
  Action action = Action::run;
  std::string error;
  std::string config_file;
  bool test_config = false;
  std::string test_reload;  // with test_config: could a server that runs with these take this file?
  std::string signal;       // of --signal: "ldm", "stop=4711"
  std::vector<std::string> notices;  // warnings in the log that fail nothing
  // What the flags say, to be applied on top of the file.
  std::vector<std::function<void(Options&, ProcessOptions&)>> overrides;
};

// The options of the binary before the file and the flags apply.
Options default_options();
Flags parse_flags(const std::vector<std::string>& args);
std::string usage_text(const std::string& program);

// Call it before anything else gets the options. It also adds the log to ConfigOrigins::files, which `files` does not serve.
void apply_flags(const Flags& flags, Options& options, ProcessOptions& process);

}  // namespace pipit
