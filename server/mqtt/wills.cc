#include "server/mqtt/wills.h"

#include "server/mqtt/message_headers.h"
#include "server/mqtt/own_copy.h"

namespace pipit::mqtt {

HeldMessage WillMessage::message(int64_t now_s) const {
  std::string all = headers;
  if (expiry_s) mark_expiry(all, now_s + *expiry_s);
  if (retain) mark_retained(all);
  return own_copy(subject, reply, all, payload);
}

}  // namespace pipit::mqtt
