// EventTexts: caches the events for the message being delivered, so that it is formatted once for all event
// streams of a reactor, and a large event is in memory once. SharedText saves the copies of small ones.
//
// One for each reactor, on its thread. It holds the message and its events until the reactor runs its timers.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "protocol/message.h"
#include "server/broker/endpoint.h"
#include "server/buffers/held_message.h"
#include "server/parts/http/event_format.h"
#include "transport/slab.h"

namespace pipit::http_api {

class EventTexts {
 public:
  struct Event {
    EventFormat format;
    std::string_view text;
    net::SlabRef slab;  // holds `text`
  };

  EventTexts() = default;
  ~EventTexts();
  EventTexts(const EventTexts&) = delete;

  // The text of append_event(). `slab` holds the bytes of `message`. Valid until the next call.
  const Event& event_of(Reactor& reactor, const proto::Message& message, const net::SlabRef& slab,
                        EventFormat format);

 private:
  void forget();

  Reactor* reactor_ = nullptr;
  HeldMessage last_;
  std::string subject_;        // a copy, because an imported subject is not in a slab
  std::vector<Event> events_;  // last_ in each requested format
  std::string scratch_;
  MemberTimer<EventTexts> timer_{*this, &EventTexts::forget};
};

}  // namespace pipit::http_api
