#include "server/mqtt/wills.h"

#include <utility>

#include "server/mqtt/message_headers.h"
#include "server/mqtt/own_copy.h"

namespace pipit::mqtt {

HeldMessage WillMessage::message(int64_t now_s) const {
  std::string all = headers;
  if (expiry_s) mark_expiry(all, now_s + *expiry_s);
  if (retain) mark_retained(all);
  return own_copy(subject, reply, all, payload);
}

void Wills::delay(const std::string& client_id, WillMessage will, int64_t due_ns) {
  const std::lock_guard lock(mutex_);
  waiting_.insert_or_assign(client_id, Waiting{std::move(will), due_ns});
}

void Wills::client_is_back(const std::string& client_id, bool goes_on) {
  const std::lock_guard lock(mutex_);
  const auto found = waiting_.find(client_id);
  if (found == waiting_.end()) return;
  if (goes_on)
    waiting_.erase(found);
  else
    found->second.due_ns = 0;
}

std::vector<WillMessage> Wills::take_due(int64_t now_ns) {
  std::vector<WillMessage> due;
  const std::lock_guard lock(mutex_);
  std::erase_if(waiting_, [&](auto& each) {
    if (each.second.due_ns > now_ns) return false;
    due.push_back(std::move(each.second.will));
    return true;
  });
  return due;
}

}  // namespace pipit::mqtt
