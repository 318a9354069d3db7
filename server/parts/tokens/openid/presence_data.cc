#include "server/parts/tokens/openid/presence_data.h"

#include <string_view>

#include "protocol/json_writer.h"
#include "protocol/quote.h"
#include "protocol/utf8.h"

namespace pipit::openid {
namespace {

bool is_all_utf8(std::string_view text) {
  while (!text.empty()) {
    const size_t size = proto::utf8_sequence_size(text);
    if (size == 0) return false;
    text.remove_prefix(size);
  }
  return true;
}

}  // namespace

std::string presence_data(const TokenClaims& claims, const std::vector<std::string>& names,
                          std::vector<std::string>& left_out) {
  std::string data;
  for (const std::string& name : names) {
    const std::string value = claims.json(name);
    if (value.empty()) continue;
    std::string member = data.empty() ? "{" : ",";
    proto::JsonWriter(member).value(name);
    member.append(":").append(value);
    const bool fits = data.size() + member.size() < kMaxPresenceDataBytes;
    if (fits && is_all_utf8(value))
      data += member;
    else
      left_out.push_back("presence omits the claim " + proto::quoted(name) + ", because " +
                         (fits ? "it is not UTF-8" : "presence_claims may take 1 KB in all"));
  }
  if (!data.empty()) data += '}';
  return data;
}

}  // namespace pipit::openid
