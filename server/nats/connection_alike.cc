#include "server/broker/reactor.h"
#include "server/buffers/shared_text.h"
#include "server/nats/connection.h"

namespace pipit {

Delivered Connection::deliver_alike(const router::SubRef& ref, const proto::Message& message,
                                    const net::SlabRef& slab, uint64_t origin_cid,
                                    SharedText& texts) {
  if (reactor_.tracing()) return deliver(ref, message, slab, origin_cid);
  SubscriptionRecord* const sub = wanted(ref, message.subject, origin_cid);
  if (sub == nullptr) return Delivered::no;
  const SharedText::Text* const text =
      texts.find(sub->sid(), message.header_size > 0 && wants_.headers, outbound_.tail());
  // deliver() decides about a client that is behind.
  if (text == nullptr || outbound_.pending() + text->bytes.size() > unjudged_max_ ||
      !outbound_.text(*text->sheet, text->bytes, reactor_.chunks()))
    return deliver(ref, message, slab, origin_cid);
  count_out(*sub, message.reply, text->payload_size);
  given();
  return Delivered::yes;
}

}  // namespace pipit
