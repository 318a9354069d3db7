// Parses PEM (RFC 7468), the format of certificate and key files.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"

namespace pipit::net {

struct PemBlock {
  std::string_view name;  // "CERTIFICATE"; lies in the text
  std::string der;        // empty if the content is encrypted or not base64
  bool encrypted = false;
};

// Returns all blocks in order. A block may begin anywhere in a line, for example after a byte-order
// mark, and use any line endings. Unterminated blocks are ignored.
std::vector<PemBlock> pem_blocks(std::string_view text);

// True if a block lacks its END line, or the text ends within a BEGIN line, as after an interrupted copy.
bool is_pem_cut_off(std::string_view text);

// A source is the value of an option such as `key_file`: the path of a file, or PEM text.
bool is_pem_text(std::string_view source);
// Returns the text itself, or the contents of the file. Fails if it is unreadable, larger than 16 MiB or cut off; the
// error's text gives the cause, without the source.
Result<std::string> read_pem_source(const std::string& source);
// Names a source in messages, which must never show a key: its path, or a placeholder.
std::string pem_source_name(const std::string& source);

}  // namespace pipit::net
