#include "transport/tls/tls_pem.h"

#include <algorithm>
#include <cctype>

#include "protocol/base64.h"
#include "transport/platform/error.h"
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

bool is_pem_cut_off(std::string_view text) {
  constexpr size_t kNone = std::string_view::npos;
  size_t begin = text.find(kBegin);
  if (begin == kNone) return false;
  while (begin != kNone) {
    const size_t next = text.find(kBegin, begin + 1);
    const std::string_view block = text.substr(begin, next - begin);
    const size_t end = block.find(kEnd);
    if (end == kNone || block.find(kDashes, end + kEnd.size()) == kNone) return true;
    begin = next;
  }
  const std::string_view last_line = text.substr(text.find_last_of("\r\n") + 1);
  return !last_line.empty() && kBegin.starts_with(last_line);
}

// Damaged PEM counts as text, too, so that no error shows it as a path.
bool is_pem_text(std::string_view source) {
  constexpr size_t kNone = std::string_view::npos;
  return source.find(kBegin) != kNone || source.find(kEnd) != kNone ||
         source.find_first_of(std::string_view("\n\0", 2)) != kNone;
}

Result<std::string> read_pem_source(const std::string& source) {
  constexpr size_t kMaxBytes = size_t{16} << 20U;
  const auto failed = [](Errc code, int sys_errno, const char* why) {
    return Error{code, sys_errno, "read_pem_source", why};
  };
  Result<std::string> text = is_pem_text(source) ? source : read_file(source, kMaxBytes);
  if (text.ok() ? text.value().size() > kMaxBytes : text.error().code == Errc::exhausted)
    return failed(Errc::exhausted, 0, "it is larger than 16 MiB");
  if (!text.ok())
    return failed(Errc::io, text.error().sys_errno, error_text(text.error().sys_errno));
  if (is_pem_cut_off(text.value()))
    return failed(Errc::invalid_config, 0, "it is cut off: a PEM block has no END line");
  return text;
}

std::string pem_source_name(const std::string& source) {
  return is_pem_text(source) ? "(PEM text)" : shown_path(source);
}

}  // namespace pipit::net
