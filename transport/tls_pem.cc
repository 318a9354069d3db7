#include "transport/tls_pem.h"

#include <algorithm>
#include <cctype>

#include "protocol/base64.h"
#include "transport/platform/file.h"
#include "transport/shown_path.h"

namespace pipit::net {
namespace {

constexpr std::string_view kBegin = "-----BEGIN ", kEnd = "-----END ", kDashes = "-----";

PemBlock pem_block(std::string_view name, std::string_view body) {
  PemBlock block{name, {}, name.starts_with("ENCRYPTED ")};
  // The headers of older keys ("Proc-Type: 4,ENCRYPTED"), up to an empty line.
  if (body.find(':') != std::string_view::npos) {
    block.encrypted = block.encrypted || body.find("ENCRYPTED") != std::string_view::npos;
    const size_t last = body.rfind(':');
    body.remove_prefix(std::min(body.find('\n', last), body.size()));
  }
  if (block.encrypted) return block;
  std::string digits(body);
  std::erase_if(digits, [](unsigned char c) { return std::isspace(c) != 0; });
  block.der = proto::base64_decode(digits).value_or("");
  return block;
}

}  // namespace

std::vector<PemBlock> pem_blocks(std::string_view text) {
  std::vector<PemBlock> blocks;
  for (;;) {
    const size_t begin = text.find(kBegin);
    if (begin == std::string_view::npos) return blocks;
    text.remove_prefix(begin + kBegin.size());
    const size_t size = text.find(kDashes);
    if (size == std::string_view::npos) return blocks;
    const std::string_view name = text.substr(0, size);
    if (name.find('\n') != std::string_view::npos) continue;
    const size_t body = size + kDashes.size();
    const size_t end =
        text.find(std::string(kEnd) + std::string(name) + std::string(kDashes), body);
    if (end == std::string_view::npos) continue;
    blocks.push_back(pem_block(name, text.substr(body, end - body)));
    text.remove_prefix(end);
  }
}

// Damaged PEM counts as text, too, so that no error shows it as a path.
bool is_pem_text(std::string_view source) {
  constexpr size_t kNone = std::string_view::npos;
  return source.find(kBegin) != kNone || source.find(kEnd) != kNone ||
         source.find_first_of(std::string_view("\n\0", 2)) != kNone;
}

Result<std::string> read_pem_source(const std::string& source) {
  constexpr size_t kMaxBytes = size_t{16} << 20U;
  if (!is_pem_text(source)) return read_file(source, kMaxBytes);
  if (source.size() > kMaxBytes) return Error{Errc::exhausted, 0, "read_pem_source", "too large"};
  return source;
}

std::string pem_source_name(const std::string& source) {
  return is_pem_text(source) ? "(PEM text)" : shown_path(source);
}

}  // namespace pipit::net
