#include "server/parts/tokens/openid/key_file.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "server/files/read_file.h"
#include "transport/shown_path.h"

namespace pipit::openid {
namespace {

constexpr size_t kMaxSize = 1024 * 1024;

}  // namespace

Result<std::vector<TokenKey>> read_keys(const std::string& path, bool may_be_empty) {
  auto text = read_text(path, kMaxSize);
  if (!text.ok()) {
    Error error = text.take_error();
    error.text = net::shown_path(path) + ": " +
                 (error.sys_errno != 0 ? std::strerror(error.sys_errno) : error.text);
    return error;
  }
  const std::string_view content = text.value();
  const bool is_pem = content.find("-----BEGIN ") < content.find('{');
  auto keys = is_pem ? parse_pem_keys(content) : parse_keys(content, may_be_empty);
  if (keys.ok()) return keys;
  Error error = keys.take_error();
  error.text = path + ": " + error.text;
  return error;
}

bool KeyFile::refresh(std::string_view key_id, int64_t now_ns, std::string& fault) {
  const std::optional<net::FileStatus> now = net::file_status(path_);
  const bool known =
      key_id.empty() || std::ranges::find(keys_, key_id, &TokenKey::id) != keys_.end();
  if (now == seen_ && (known || now_ns - read_ns_ < kAgainNs)) return false;
  seen_ = now;
  read_ns_ = now_ns;
  auto keys = read_keys(path_, true);
  if (!keys.ok()) {
    fault = keys.take_error().text;
    return true;
  }
  keys_ = std::move(keys).value();
  ++version_;
  return false;
}

}  // namespace pipit::openid
