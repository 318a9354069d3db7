#include "server/broker/event_queue.h"

#include "server/broker/endpoint.h"
#include "server/broker/link_id.h"

namespace pipit {

void EventQueue::note(Endpoint& client, ConnectionEvent::Kind kind, std::string_view reason) {
  if (client.has_last_event_) return;
  client.has_first_event_ = true;
  client.has_last_event_ = kind == ConnectionEvent::Kind::disconnected;
  const ConnectionEvent event{kind,
                              shown_number(client.cid()),
                              transport_name(client.way()),
                              client.peer().host,
                              client.peer().port,
                              client.details().name,
                              client.details().user,
                              reason,
                              client.way().protocol == Protocol::http};
  events_.push_back({event, std::string(event.host), std::string(event.name),
                     std::string(event.user),
                     std::string(event.cid == explained_cid_ ? explanation_ : event.reason)});
}

void EventQueue::explain(uint64_t cid, std::string_view reason) {
  explained_cid_ = cid;
  explanation_ = reason;
}

void EventQueue::announce_shutdown(Endpoint& client) {
  constexpr proto::CloseReason kReason = proto::CloseReason::server_shutdown;
  if (!client.has_first_event_) return;
  if (!client.accepted_) return client.close(kReason);  // its login would get no event
  note(client, ConnectionEvent::Kind::disconnected, proto::reason_text(kReason));
}

void EventQueue::tell() {
  telling_.swap(events_);
  for (Noted& noted : telling_) {
    noted.event.host = noted.host;
    noted.event.name = noted.name;
    noted.event.user = noted.user;
    noted.event.reason = noted.reason;
    callback_(noted.event);
  }
  telling_.clear();
}

}  // namespace pipit
