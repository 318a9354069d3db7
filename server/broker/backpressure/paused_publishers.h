// PausedPublishers: the publishers that wait until one receiver has room again. A leaf link pauses those that
// LinkThrottle names, and a client in the process those that CallbackBacklog names. Under a memory limit, each client also pauses
// JetStream's consumers.
//
// Used on the reactor of the receiver; the publishers may live on any reactor. Each gets one call of
// Endpoint::wait_for_link(), and later one of link_has_room(). So a receiver that closes has to call resume_all().
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "protocol/message.h"
#include "server/threads/mailbox.h"

namespace pipit {

class Reactor;

class PausedPublishers {
 public:
  bool empty() const { return by_cid_ == nullptr; }
  // Like the other methods, it may be called inside a delivery. Returns false if the publisher is
  // already paused, or is not an endpoint.
  bool pause(Reactor& reactor, const Origin& receiver, const Origin& publisher);
  void resume_all(Reactor& reactor, const Origin& receiver);
  // Resumes the paused publishers that are leaf links, and exempts them until resume_all().
  void resume_links(Reactor& reactor, const Origin& receiver);

 private:
  std::unique_ptr<std::map<uint64_t, Origin>> by_cid_;  // an Origin with a cid of 0 was resumed
};

// Consumers pause while more bytes wait for their client. SIZE_MAX without a memory limit.
size_t consumer_pause_limit(Reactor& reactor);
// Whether a consumer of this server delivers `message`.
bool is_from_consumer(const proto::Message& message, uint64_t origin_cid);

}  // namespace pipit
