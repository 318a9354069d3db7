#include "server/parts/mqtt/peers/live_ids.h"

#include <cstddef>
#include <string_view>

#include "server/buffers/content_hash.h"
#include "server/parts/mqtt/message_headers.h"

namespace pipit::mqtt {

LiveIds::Key LiveIds::key_of(Sender peer, const proto::Message& message) {
  const std::string_view id = id_in(message.headers());
  if (id.empty()) return std::nullopt;
  return content_hash(id, content_key(message.subject, message.body()) ^ peer);
}

void LiveIds::add(Key key) {
  constexpr size_t kMaxKeys = 16'384, kBytesOfKey = 48;
  if (!key || !is_stored_.emplace(*key, false).second) return;
  by_age_.push_back(*key);
  if (by_age_.size() > kMaxKeys) {
    is_stored_.erase(by_age_.front());
    by_age_.pop_front();
  }
  charge_.set(by_age_.size() * kBytesOfKey);
}

void LiveIds::set_stored(Key key) {
  if (has_arrived(key)) is_stored_.at(*key) = true;
}

}  // namespace pipit::mqtt
