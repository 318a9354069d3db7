#include "server/parts/leaf/request_info.h"

#include "protocol/header_edit.h"
#include "protocol/headers.h"

namespace pipit {

std::optional<std::string> bind_request_info(std::string_view headers, std::string_view account) {
  constexpr std::string_view kInfo = "Nats-Request-Info", kAccount = R"("acc":")";
  const auto info = proto::header_value(headers, kInfo);
  if (!info) return std::nullopt;
  // Quotes inside other texts follow a backslash. Names of accounts have none.
  const size_t at = info->find(kAccount);
  if (at == info->npos) return std::nullopt;
  const size_t begin = at + kAccount.size(), end = info->find('"', begin);
  if (end == info->npos || info->substr(begin, end - begin) == account) return std::nullopt;
  std::string text(info->substr(0, begin));
  text.append(account).append(info->substr(end));
  std::string block(headers);
  proto::replace_headers(block, kInfo, text);
  return block;
}

}  // namespace pipit
