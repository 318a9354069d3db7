// The steps of a published message from its publisher to Delivery. Connections, clients in the process, leaf links and
// traced messages all use these functions.
//
//   1. Endpoint::mapped()           applies the account's subject mappings
//   2. Endpoint::check_subjects()   checks the publisher's rights, and names that only servers may use
//   3. Delivery::publish()          routes the message
//
// publish_inspected() takes the same steps for messages that ask for a trace, and where the server checks or writes headers.
//
// Inline, because the first two steps cost an ordinary message only four comparisons.
#pragma once
#include "server/broker/delivery.h"
#include "server/broker/endpoint.h"
#include "server/broker/front_subjects.h"
#include "server/broker/reactor.h"
#include "server/broker/reserved_names.h"

namespace pipit {

// Returns the mapped message, valid until the next call, or null if no mapping applies.
inline const HeldMessage* Endpoint::mapped(const proto::Message& message,
                                           const net::SlabRef& slab) {
  const Mappings* const mappings = account_->mappings();
  if (mappings == nullptr) [[likely]]
    return nullptr;
  const HeldMessage* const found = reactor_.delivery().map(*mappings, message, slab);
  if (found != nullptr) on_mapped(message.subject, found->message.subject);
  return found;
}

[[gnu::always_inline]] inline Endpoint::Refusal Endpoint::check_subjects(
    const proto::Message& message, bool by_wire) {
  const bool has_fronts = account_->has_fronts();
  if (has_fronts && is_for_fronts_only(message.subject)) [[unlikely]] {
    count_violation(message.subject);
    return Refusal::no_right;
  }
  if (rights_.get() != nullptr)
    if (const Refusal refusal = check_rights(message); refusal != Refusal::none) [[unlikely]]
      return refusal;
  if ((by_wire && has_reserved_name(message.subject, message.reply)) ||
      (has_fronts && is_for_fronts_only(message.reply))) [[unlikely]]
    return Refusal::name;
  return Refusal::none;
}

template <class Publisher>
[[gnu::always_inline]] inline void Endpoint::publish(Publisher& publisher,
                                                     const proto::Message& message,
                                                     const net::SlabRef& slab) {
  if (message.subject.starts_with(ServedSubject::kPrefix) && serve_request(message)) [[unlikely]]
    return;
  if (needs_inspection(message) && publish_inspected(message, slab, Publisher::kByWire))
      [[unlikely]]
    return;
  const HeldMessage* const other = mapped(message, slab);
  const proto::Message& named = other == nullptr ? message : other->message;
  if (const Refusal refusal = check_subjects(named, Publisher::kByWire); refusal != Refusal::none)
      [[unlikely]] {
    if (refusal != Refusal::reported) publisher.refuse_publish(named, refusal == Refusal::no_right);
    return;
  }
  publisher.accept_publish();
  reactor_.delivery().publish(*this, named, other == nullptr ? slab : other->slab);
}

}  // namespace pipit
