#include "server/config/config_history.h"

#include <string>

#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/config/config_origins.h"

namespace pipit {

void validate_history(const Options& options, ConfigFaults& faults) {
  for (const AccountOptions& account : options.account_options) {
    const auto fault = [&](const std::string& text) {
      faults.errors.push_back(error_at(position_of(options, account.rooms.history), text));
    };
    if (!account.rooms.history.empty() && !options.jetstream.enabled)
      fault("history needs jetstream");
    for (const std::string& name : account.rooms.history)
      if (!proto::is_valid_literal(name) || name.find_first_of(".*>/\\") != std::string::npos)
        fault("history must list stream names, and " + proto::quoted(name) + " is not one");
  }
}

}  // namespace pipit
