#include "server/ingress/traced_payload.h"

#include "protocol/quote.h"

namespace pipit {
std::string traced_payload(std::string_view headers, std::string_view body, size_t max) {
  const bool cut = max > 0 && headers.size() + body.size() > max;
  if (cut) {
    headers = headers.substr(0, max);
    body = body.substr(0, max - headers.size());
  }
  std::string out = "MSG_PAYLOAD: [\"";
  proto::append_escaped(out, headers);
  proto::append_escaped(out, body);
  return out += cut ? "...\"]" : "\"]";
}

}  // namespace pipit
