#include "server/mqtt/collector.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "protocol/short_hash.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/mqtt/catch_up.h"
#include "server/mqtt/filters.h"
#include "server/mqtt/message_headers.h"
#include "server/mqtt/service.h"

namespace pipit::mqtt {

Collector& Collector::open(Reactor& reactor, Realm& realm, std::function<void()> closed) {
  const uint32_t slot = reactor.take_slot();
  const uint64_t cid = reactor.broker().next_cid.fetch_add(1, std::memory_order_relaxed);
  auto collector = std::make_unique<Collector>(reactor, slot, cid, realm, std::move(closed));
  Collector& opened = *collector;
  reactor.add(std::move(collector));
  const std::string subjects = std::string(Records::kRetained) + ">";
  (void)opened.subscribe(subjects, {}, subjects);
  return opened;
}

Collector::Collector(Reactor& reactor, uint32_t slot, uint64_t cid, Realm& realm,
                     std::function<void()> closed)
    : Endpoint(reactor, slot, cid, Wire::internal),
      realm_(realm),
      closed_(std::move(closed)),
      heard_since_(reactor.next_generation()) {
  wants_.headers = wants_.echo = true;
  never_stall();
  enter(realm.account().name);
}

const net::PeerAddress& Collector::peer() const { return reactor_.inproc().address(); }

// A client may publish as soon as it has its SUBACK, so this cannot wait for the reactor. What stays is not interrupted.
void Collector::change(std::string_view client_id, const std::vector<Wish>& before,
                       const std::vector<Wish>& now, bool is_present) {
  const std::string hash = proto::short_hash(client_id);
  const std::lock_guard lock(mutex_);
  for (const Wish& wish : now) add(wish, hash, is_present);
  for (const Wish& wish : before)
    if (wish.group.empty() || std::ranges::find(now, wish) == now.end()) remove(wish, hash);
}

void Collector::add(const Wish& wish, const std::string& hash, bool is_present) {
  router::SubRef ref{slot_, 0, heard_since_, reactor_.index()};
  if (wish.group.empty()) {
    if (wanted_by_[wish.pattern]++ > 0) return;
  } else {
    const Seat seat{wish.group, wish.pattern, hash};
    if (numbers_.contains(seat)) return;
    ref.sub = numbers_[seat] = ++last_number_;
    seats_[ref.sub] = seat;
    if (is_present) present_.insert(seat);
  }
  account().interest.insert(wish.pattern, wish.group, ref);
}

void Collector::remove(const Wish& wish, const std::string& hash) {
  router::SubRef ref{slot_, 0, heard_since_, reactor_.index()};
  if (wish.group.empty()) {
    const auto found = wanted_by_.find(wish.pattern);
    if (found == wanted_by_.end() || --found->second > 0) return;
    wanted_by_.erase(found);
  } else {
    const auto found = numbers_.find({wish.group, wish.pattern, hash});
    if (found == numbers_.end()) return;
    ref.sub = found->second;
    seats_.erase(ref.sub);
    present_.erase(found->first);
    numbers_.erase(found);
  }
  account().interest.remove(wish.pattern, wish.group, ref);
}

void Collector::be_present(std::string_view client_id, const std::vector<Wish>& wishes,
                           bool is_present) {
  for (const Wish& wish : wishes) {
    if (wish.group.empty()) continue;
    const Seat seat{wish.group, wish.pattern, proto::short_hash(client_id)};
    const std::lock_guard lock(mutex_);
    if (is_present)
      present_.insert(seat);
    else
      present_.erase(seat);
  }
}

// No is the answer also for a message of a stream that is collected: the stream answers requests, not the collector.
Delivered Collector::deliver(const router::SubRef& ref, const proto::Message& message,
                             const net::SlabRef& slab, uint64_t origin_cid) {
  if (closing_) return Delivered::no;
  const bool by_device = (origin_cid & kDeviceBit) != 0;
  if (ref.generation != heard_since_) {
    if (!by_device)
      (void)realm_.records().take_retained(message.subject, message.headers(), message.body());
    return Delivered::no;
  }
  if (ref.sub != 0) return by_device ? deliver_shared(ref.sub, message, slab) : Delivered::no;
  if (by_device || !realm_.is_in_stream(reactor_, message)) return Delivered::no;
  // Several patterns may match it.
  const HeldMessage* const last = collected_.empty() ? nullptr : &collected_.back().held;
  if (last == nullptr || last->slab.get() != slab.get() ||
      last->message.subject.data() != message.subject.data() ||
      last->message.payload.data() != message.payload.data())
    collected_.push_back({{message, slab.share()}, {}});
  reactor_.mark_dirty(*this);
  return Delivered::no;
}

Delivered Collector::deliver_shared(uint32_t number, const proto::Message& message,
                                    const net::SlabRef& slab) {
  if (qos_in(message.headers()).value_or(0) == 0) return Delivered::no;
  const std::lock_guard lock(mutex_);
  const auto seat = seats_.find(number);
  if (seat == seats_.end()) return Delivered::no;
  const std::string &group = std::get<0>(seat->second), &pattern = std::get<1>(seat->second);
  const char first = pattern.front();
  if (message.subject.front() == '$' && (first == '*' || first == '>')) return Delivered::no;
  const Seat* taker = &seat->second;
  // Those who are there take turns with the share of one who is not.
  if (!present_.contains(*taker))
    for (const auto at : {present_.upper_bound({group, pattern, last_taker_}),
                          present_.lower_bound({group, pattern, {}})}) {
      if (at == present_.end() || std::get<0>(*at) != group || std::get<1>(*at) != pattern)
        continue;
      taker = &*at;
      last_taker_ = std::get<2>(*at);
      break;
    }
  collected_.push_back({{message, slab.share()}, std::get<2>(*taker)});
  reactor_.mark_dirty(*this);
  return Delivered::yes;
}

void Collector::flush() {
  if (closing_ || reactor_.delivery().busy() || collected_.empty()) return;
  for (Collected& each : std::exchange(collected_, {})) {
    const proto::Message& message = each.held.message;
    std::shared_ptr<StoredPublish> copy;
    if (each.hash.empty()) {
      copy = copy_of_missed(message.subject, message.headers(), message.body(), 0);
      has_copied_ = true;
    } else {
      copy = std::make_shared<StoredPublish>();
      copy->subject = own_prefix(each.hash).append(message.subject);
      copy->qos = qos_in(message.headers()).value_or(1);
      copy->to_queues = copy->insists = true;
      copy->held = std::move(each.held);
    }
    ++copying_;
    copy->done = [home = &reactor_,
                  self = Origin{cid_, slot_, reactor_.index()}](const std::string&) {
      if (Endpoint* const found = home->find(self)) --static_cast<Collector*>(found)->copying_;
    };
    realm_.records().store(realm_.port(reactor_), copy);
  }
  reactor_.mailbox().publish();
}

void Collector::on_close() {
  collected_.clear();
  closed_();
  finish();
}

}  // namespace pipit::mqtt
