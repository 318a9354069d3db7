// Reads the text of a NATS credentials file, or of a file with only a JWT. Any thread.
#pragma once
#include <string>
#include <string_view>

namespace pipit::proto {

struct CredentialsFile {
  std::string jwt;   // the first block between lines of dashes; without one, the whole text
  std::string seed;  // the second block; empty if there is none
};

// Joins the lines of a block that an editor has wrapped, and skips comments in it. Validates neither value.
CredentialsFile read_credentials(std::string_view text);

}  // namespace pipit::proto
