#include "server/broker/closed_connections.h"

#include <cstring>
#include <utility>

namespace pipit {
namespace {

constexpr size_t kClosedBlockBytes = size_t{16} << 10;

template <class Visit>
void for_each_text(ConnectionSnapshot& c, const Visit& visit) {
  for (std::string* const text : {&c.ip, &c.name, &c.lang, &c.version, &c.user, &c.tls_version,
                                  &c.tls_cipher_suite, &c.proxy})
    visit(*text);
  for (SubscriptionSnapshot& each : c.subscriptions_list)
    for (std::string* const text : {&each.subject, &each.queue, &each.sid}) visit(*text);
}

}  // namespace

void ClosedConnections::Block::pack(uint16_t reactor, ConnectionSnapshot&& connection) {
  const size_t count = connection.subscriptions_list.size();
  size_t size = sizeof(Closed) + (count * sizeof(SubscriptionSnapshot));
  for_each_text(connection,
                [&size](const std::string& text) { size += sizeof(uint32_t) + text.size(); });
  connections.push_back(
      {std::move(connection), reactor, size, texts.size(), subscriptions.size(), count});
  ConnectionSnapshot& packed = connections.back().connection;
  for_each_text(packed, [this](std::string& text) {
    const auto length = static_cast<uint32_t>(text.size());
    texts.append(reinterpret_cast<const char*>(&length), sizeof length).append(text);
    std::string().swap(text);
  });
  for (SubscriptionSnapshot& each : std::exchange(packed.subscriptions_list, {}))
    subscriptions.push_back(std::move(each));
  bytes += size;
  if (bytes >= kClosedBlockBytes) *this = Block(*this);  // a copy has no spare capacity
}

ConnectionSnapshot ClosedConnections::Block::unpack(const Closed& closed) const {
  ConnectionSnapshot connection = closed.connection;
  const SubscriptionSnapshot* const first = subscriptions.data() + closed.first_subscription;
  connection.subscriptions_list = {first, first + closed.subscriptions};
  const char* at = texts.data() + closed.first_text;
  for_each_text(connection, [&at](std::string& text) {
    uint32_t length = 0;
    std::memcpy(&length, at, sizeof length);
    text.assign(at + sizeof length, length);
    at += sizeof length + length;
  });
  return connection;
}

void ClosedConnections::add(uint16_t reactor, ConnectionSnapshot&& connection, size_t max_count,
                            size_t max_bytes) {
  // The subscriptions of one connection must not evict all other connections.
  if (connection.bytes() > max_bytes / 2) connection.subscriptions_list.clear();
  const std::lock_guard lock(mutex_);
  if (blocks_.empty() || blocks_.back().bytes >= kClosedBlockBytes) blocks_.emplace_back();
  blocks_.back().pack(reactor, std::move(connection));
  bytes_ += blocks_.back().connections.back().bytes;
  for (++count_; count_ > max_count || bytes_ > max_bytes; --count_) {
    Block& oldest = blocks_.front();
    bytes_ -= oldest.connections[oldest.forgotten++].bytes;
    if (oldest.forgotten == oldest.connections.size()) blocks_.pop_front();
  }
}

void ClosedConnections::copy(uint16_t reactor, std::vector<ConnectionSnapshot>& into) const {
  const std::lock_guard lock(mutex_);
  for (const Block& block : blocks_)
    for (size_t i = block.forgotten; i < block.connections.size(); ++i)
      if (block.connections[i].reactor == reactor)
        into.push_back(block.unpack(block.connections[i]));
}

std::optional<ConnectionSnapshot> ClosedConnections::find(uint64_t cid) const {
  const std::lock_guard lock(mutex_);
  for (auto block = blocks_.end(); block != blocks_.begin();) {
    --block;
    for (size_t i = block->connections.size(); i-- > block->forgotten;)
      if (block->connections[i].connection.cid == cid) return block->unpack(block->connections[i]);
  }
  return std::nullopt;
}

}  // namespace pipit
