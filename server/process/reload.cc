#include "server/process/reload.h"

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "server/config/config.h"
#include "server/config/config_origins.h"
#include "server/config/config_paths.h"
#include "server/config/option_fields.h"
#include "server/config/reload_check.h"
#include "server/parts/built_parts.h"

namespace pipit {

namespace {

// What `path` says, with the flags over it, as at the start.
Options read_anew(const std::string& path, const Flags& flags, const Options& running,
                  ProcessOptions& process, ConfigFaults& faults) {
  Options fresh = default_options();
  parse_config_file(path, fresh, process, faults);
  apply_flags(flags, fresh, process);
  if (!process.reactors_given) fresh.reactors = running.reactors;
  validate_paths(process, faults);
  if (faults.errors.empty()) validate(fresh, faults);
  return fresh;
}

// What only a start can do.
void warn_of_changes(const ProcessOptions& was, const ProcessOptions& now,
                     std::vector<std::string>& warnings) {
  const auto compare = [&](const auto& field) {
    if (field.on_reload == OnReload::refused && !(was.*field.member == now.*field.member))
      warnings.push_back(place_of(now, now.*field.member) + field.name +
                         " changes only after a restart");
  };
  option_fields::kTableFor<ProcessOptions>([&](const auto&... field) { (compare(field), ...); });
}

// Waits for the reactors, so that a client that connects after the reload gets the new options.
Result<void> apply_options(Server& server, Options options, std::vector<std::string>& warnings) {
  // The reactors do not answer if the server stops meanwhile.
  constexpr std::chrono::seconds kReactorsAnswerWithin(5);
  const auto applied = std::make_shared<std::promise<void>>();
  const std::future<void> waiting = applied->get_future();
  PIPIT_TRY(server.reload(std::move(options), [applied] { applied->set_value(); }));
  if (waiting.wait_for(kReactorsAnswerWithin) == std::future_status::timeout)
    warnings.emplace_back("Some reactors have not applied the new configuration after 5 seconds");
  return {};
}

}  // namespace

Result<void> reload(Server& server, const Flags& flags, const Options& running,
                    ProcessOptions& process, std::vector<std::string>& warnings) {
  constexpr const char* kWhere = "reload";
  if (flags.config_file.empty())
    return Error{Errc::invalid_argument, 0, kWhere,
                 "can only reload config when a file is provided using -c or --config"};
  ConfigFaults faults;
  ProcessOptions now;
  Options fresh = read_anew(flags.config_file, flags, running, now, faults);
  warnings = std::move(faults.warnings);
  warnings.insert(warnings.end(), faults.notices.begin(), faults.notices.end());
  warnings.insert(warnings.end(), flags.notices.begin(), flags.notices.end());
  if (faults.errors.empty()) warn_of_changes(process, now, warnings);
  std::string why;
  if (!faults.errors.empty()) {
    why = faults.errors.front();
    if (const size_t more = faults.errors.size() - 1; more > 0)
      why += " (-t lists " + std::to_string(more) + " more)";
  } else if (auto result = apply_options(server, std::move(fresh), warnings); result.ok()) {
    process = std::move(now);
    return {};
  } else {
    why = result.error().text;
  }
  return Error{Errc::invalid_config, 0, kWhere, why + ". Nothing was changed"};
}

Result<void> check_reload(const Flags& flags, const Options& running) {
  constexpr const char* kWhere = "check_reload";
  ConfigFaults faults;
  ProcessOptions process;
  const Options fresh = read_anew(flags.test_reload, flags, running, process, faults);
  // As everywhere with -t, a warning is a fault.
  faults.errors.insert(faults.errors.end(), faults.warnings.begin(), faults.warnings.end());
  PIPIT_TRY(faults.result(kWhere));
  PIPIT_TRY(check_declared_streams(fresh));
  if (std::string fault = unreloadable(running, fresh); !fault.empty())
    return Error{Errc::invalid_argument, 0, kWhere, std::move(fault)};
  return check_renewed_operators(running, fresh);
}

}  // namespace pipit
