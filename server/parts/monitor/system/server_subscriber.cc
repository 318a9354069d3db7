#include "server/parts/monitor/system/server_subscriber.h"

#include <memory>
#include <utility>

#include "protocol/api_subjects.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"

namespace pipit {
namespace {

// Client ids start at 1, and never reach this value.
constexpr uint64_t kOwnNumber = uint64_t{1} << 63;

}  // namespace

ServerSubscriber& ServerSubscriber::open(Reactor& reactor, Take take,
                                         std::function<void()> closed) {
  auto subscriber = std::make_unique<ServerSubscriber>(reactor, reactor.take_slot(),
                                                       std::move(take), std::move(closed));
  ServerSubscriber& opened = *subscriber;
  reactor.add(std::move(subscriber));
  return opened;
}

ServerSubscriber::ServerSubscriber(Reactor& reactor, uint32_t slot, Take take,
                                   std::function<void()> closed)
    : InternalEndpoint(reactor, slot, kOwnNumber),
      take_(std::move(take)),
      closed_(std::move(closed)),
      heard_since_(reactor.next_generation()) {}

void ServerSubscriber::listen(Account& account, std::string_view subject) {
  account.interest.insert(subject, {}, {slot_, account.index, heard_since_, reactor_.index()});
}

void ServerSubscriber::stop_listening(Account& account, std::string_view subject) {
  account.interest.remove(subject, {}, {slot_, account.index, heard_since_, reactor_.index()});
}

Delivered ServerSubscriber::deliver(const router::SubRef& ref, const proto::Message& message,
                                    const net::SlabRef&, uint64_t origin_cid) {
  if (closing_ || ref.generation != heard_since_ || proto::is_barred_from_api(message))
    return Delivered::no;
  const bool taken = take_(
      ref.sub,
      {message.routed_subject(), message.reply, message.headers(), message.body(), {}, origin_cid});
  return taken ? Delivered::yes : Delivered::no;
}

void ServerSubscriber::on_close() {
  closed_();
  finish();
}

}  // namespace pipit
