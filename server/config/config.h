// Config: a nats-server configuration file -> Options, with file, line and column in every error,
// also in those that are found later (config_origins.h).
//
// All faults are collected, none stops the reading of the rest. A feature that Pipit does not
// support, such as gateways, is an error that says so, and is never ignored.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "server/config/part_set.h"

namespace pipit {

// What the binary does with a config beyond Options: files, and logging to them.
struct ProcessOptions {
  std::string pid_file;
  std::string ports_file_dir;
  std::string log_file;
  bool syslog = false;  // if there is no log_file
  std::string remote_syslog;
  int64_t log_size_limit = 0;
  int64_t log_max_num = 0;
  bool logtime = true;
  bool logtime_utc = false;
  bool log_json = false;
  bool reactors_given = false;  // else the binary takes one per CPU that it may run on
  std::shared_ptr<const ConfigOrigins> origins;  // as in Options
};

inline constexpr const char* kNoProfile = "ignored: Pipit does not support Go profiling";

struct ConfigFaults {
  std::vector<std::string> errors;    // "file:line:column: text"
  std::vector<std::string> warnings;  // the same form; they fail `-t` but not a start
  std::vector<std::string> notices;   // the same form; warnings in the log that fail nothing

  // Replaces each quoted value that `options` got from the environment by the name of its variable. It may be a secret
  // that was given to the wrong key.
  void hide_environment(const Options& options);
  // Errc::invalid_config with every error, a line each; fine if there is none.
  Result<void> result(const char* where) const;
};

// Reads `path` (and its includes) on top of what `options` and `process` hold already. Sets
// options.config_file and config_digest. The result is not checked as a whole: validate_core() does.
void parse_config_file(const std::string& path, Options& options, ProcessOptions& process,
                       ConfigFaults& faults);
// The same from memory; `name` stands in errors, includes are relative to the working directory.
void parse_config_text(std::string_view text, const std::string& name, Options& options,
                       ProcessOptions& process, ConfigFaults& faults);
// The limit for the arguments of CONNECT, in bytes: Options::max_connect_line or its default.
uint32_t connect_line_limit(const Options& options);
// Contradictions that no single field shows: max_payload above max_pending, token beside user, ...
// Each is told where a configuration said it, or by the fields where none did.
// It also refuses what needs a part that is not in `parts`. Some parts have further checks: see PartType.
void validate_core(const Options& options, PartSet parts, ConfigFaults& faults);

}  // namespace pipit
