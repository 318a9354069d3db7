#include "server/parts/http/event_texts.h"

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <utility>

#include "server/broker/reactor.h"
#include "transport/free_text.h"

namespace pipit::http_api {
namespace {

// The bytes of a slab do not change while it is held, so a body at the same place is the same.
bool is_same_message(const proto::Message& a, const proto::Message& b) {
  return a.payload.data() == b.payload.data() && a.payload.size() == b.payload.size() &&
         a.subject == b.subject && a.reply == b.reply && a.headers() == b.headers();
}

}  // namespace

EventTexts::~EventTexts() {
  if (timer_.armed()) reactor_->timers().cancel(timer_);
}

const EventTexts::Event& EventTexts::event_of(Reactor& reactor, const proto::Message& message,
                                              const net::SlabRef& slab, EventFormat format) {
  reactor_ = &reactor;
  if (!timer_.armed()) reactor.timers().arm(timer_, reactor.now_ns());
  if (!slab || slab.get() != last_.slab.get() || !is_same_message(message, last_.message)) {
    events_.clear();
    last_ = {message, slab ? slab.share() : net::SlabRef()};
    last_.message.subject = subject_.assign(message.subject);
  }
  for (const Event& event : events_)
    if (event.format == format) return event;
  scratch_.clear();
  append_event(scratch_, message, format);
  const size_t size = scratch_.size();
  net::SlabRef own = reactor.slabs().make(static_cast<uint32_t>(size));
  const std::string_view text(static_cast<char*>(std::memcpy(own.bytes(), scratch_.data(), size)),
                              size);
  // memory_limit counts slabs, but not this string.
  if (size > net::SlabPool::kStandard) net::free_text(scratch_);
  events_.push_back({format, text, std::move(own)});
  return events_.back();
}

void EventTexts::forget() {
  events_.clear();
  last_ = {};
}

}  // namespace pipit::http_api
