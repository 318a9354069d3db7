#include "server/config/config_presence.h"

#include <string>

#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/config/config_origins.h"

namespace pipit {

void validate_presence(const Options& options, ConfigFaults& faults) {
  for (const AccountOptions& account : options.account_options)
    for (const std::string& subject : account.rooms.presence)
      if (!proto::is_valid_subject(subject))
        faults.errors.push_back(place_of(options, account.rooms.presence) +
                                "presence: " + proto::quoted(subject) + " is not a valid subject");
}

}  // namespace pipit
