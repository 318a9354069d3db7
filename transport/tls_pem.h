// PEM (RFC 7468): what is in files of certificates and keys.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"

namespace pipit::net {

struct PemBlock {
  std::string_view name;  // "CERTIFICATE"; lies in the text
  std::string der;        // empty: what stands there is no base64, or it is encrypted
  bool encrypted = false;
};

// All blocks, in order, wherever in a line they begin: behind a byte-order mark, between other text,
// with any line ends. A block without its end is none.
std::vector<PemBlock> pem_blocks(std::string_view text);

// A source is the value of an option such as `key_file`: the path of a file, or PEM text.
bool is_pem_text(std::string_view source);
// Returns the text itself, or the contents of the file. Errc::exhausted: it is larger than 16 MiB.
Result<std::string> read_pem_source(const std::string& source);
// Names a source in messages, which must never show a key: its path, or a placeholder.
std::string pem_source_name(const std::string& source);

}  // namespace pipit::net
