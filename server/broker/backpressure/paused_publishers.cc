#include "server/broker/backpressure/paused_publishers.h"

#include "protocol/jetstream/ack_subject.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/link_id.h"
#include "server/broker/reactor.h"
#include "server/buffers/budget/limit_sizes.h"

namespace pipit {
namespace {

// Posts a task even to this reactor, because a resumed publisher parses at once, which is not allowed inside a delivery.
void resume_publisher(Reactor& reactor, const Origin& receiver, Origin& publisher) {
  if (publisher.cid == 0) return;
  Reactor& home = *reactor.broker().reactors[publisher.reactor];
  home.mailbox().post([&home, publisher, receiver] {
    if (Endpoint* const found = home.find(publisher)) found->link_has_room(receiver);
  });
  publisher.cid = 0;
}

}  // namespace

bool PausedPublishers::pause(Reactor& reactor, const Origin& receiver, const Origin& publisher) {
  if (publisher.cid == 0) return false;
  if (empty()) by_cid_ = std::make_unique<std::map<uint64_t, Origin>>();
  if (!by_cid_->emplace(publisher.cid, publisher).second) return false;
  Reactor& home = *reactor.broker().reactors[publisher.reactor];
  const auto wait = [&home, publisher, receiver] {
    if (Endpoint* const found = home.find(publisher)) found->wait_for_link(receiver);
  };
  if (&home == &reactor)
    wait();
  else
    home.mailbox().post(wait);
  return true;
}

void PausedPublishers::resume_all(Reactor& reactor, const Origin& receiver) {
  if (empty()) return;
  for (auto& [cid, publisher] : *by_cid_) resume_publisher(reactor, receiver, publisher);
  by_cid_.reset();
}

void PausedPublishers::resume_links(Reactor& reactor, const Origin& receiver) {
  if (empty()) return;
  for (auto& [cid, publisher] : *by_cid_)
    if ((cid & kOfLink) != 0) resume_publisher(reactor, receiver, publisher);
}

// Far below max_pending, because many clients may read a backlog at once, and all of them have to fit into the limit.
size_t consumer_pause_limit(Reactor& reactor) {
  if (!reactor.memory().has_limit()) return SIZE_MAX;
  return sizes::kDeliveriesToClient.within(reactor.broker().memory.limit(),
                                           to_size(reactor.settings().options.max_pending) / 16);
}

// Clients on sockets may not use such a reply subject.
bool is_from_consumer(const proto::Message& message, uint64_t origin_cid) {
  return (origin_cid & kOfLink) == 0 && message.reply.starts_with(js::kAckPrefix);
}

}  // namespace pipit
