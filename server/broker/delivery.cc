#include "server/broker/delivery.h"

#include <algorithm>

#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/broker/trace/message_trace.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/router/prefetch.h"

namespace pipit {
namespace {

std::string_view domain_of(const JetStreamOptions& options) {
  return options.enabled ? std::string_view(options.domain) : std::string_view();
}

// Whether `name` is one of `names`, which are separated by blanks.
bool names_group(std::string_view names, std::string_view name) {
  for (size_t at = names.find(name); at != names.npos; at = names.find(name, at + 1)) {
    const size_t end = at + name.size();
    if ((at == 0 || names[at - 1] == ' ') && (end == names.size() || names[end] == ' '))
      return true;
  }
  return false;
}

bool is_of_link(const router::SubRef& ref) { return ref.import >= router::kByLink; }

bool is_pull_request(const proto::Message& message) {
  return message.subject.starts_with("$JS.API.CONSUMER.MSG.NEXT.") ||
         (message.subject.starts_with("$JS.ACK.") && message.body().starts_with("+NXT"));
}

bool has_link_or_import(const router::MatchResult& match) {
  const auto has_far = [](const auto& refs) {
    return std::ranges::any_of(refs, &router::SubRef::import);
  };
  return has_far(match.plain) ||
         std::ranges::any_of(match.groups, has_far, &router::QueueGroup::members);
}

}  // namespace

Delivery::Delivery(Reactor& reactor)
    : reactor_(reactor),
      match_memory_(
          sizes::kMatchCaches.within(reactor.broker().memory.limit(), router::kMatchMemoryBytes) /
          std::max(reactor.broker().options.reactors, 1U)),
      domain_(domain_of(reactor.broker().options.jetstream)),
      answers_(
          reactor.index(), reactor.random(),
          reactor.broker().memory.new_owner({}, "the table of open requests to imported services")),
      area_(reactor.slabs()) {}

[[gnu::always_inline]] inline MailItem& Delivery::mail(uint16_t target, MailItem::Kind kind,
                                                       const router::MatchResult& match,
                                                       const Parcel& parcel) {
  MailItem& item = reactor_.mailbox().send(target, parcel.message, parcel.slab, match);
  item.kind = kind;
  item.origin = parcel.origin;
  item.by_import = parcel.by_import;
  item.traced = parcel.traced;
  if (parcel.traced) [[unlikely]]
    MessageTrace::of(item.slab).expect();
  if (parcel.request)
    item.request = parcel.several ? parcel.request.split() : std::move(parcel.request);
  return item;
}

Delivery::~Delivery() { reactor_.timers().cancel(answers_timer_); }

void Delivery::begin() {
  PIPIT_ASSERT(reactor_.owner().allows_caller() && !busy_);
  busy_ = true;
}

router::MatchCache& Delivery::new_cache(const Account& account) {
  if (caches_.size() <= account.index) caches_.resize(account.index + 1);
  caches_[account.index] = std::make_unique<router::MatchCache>(
      account.interest,
      reactor_.broker().options.disable_sublist_cache ? 1 : router::kMatchCacheEntries,
      &match_memory_);
  return *caches_[account.index];
}

void Delivery::drop_idle_caches() {
  for (const Account* const account : reactor_.broker().accounts.all())
    if (account->index < caches_.size() &&
        account->connections.load(std::memory_order_relaxed) == 0)
      caches_[account->index].reset();
}

router::CacheStats Delivery::cache_stats() const {
  router::CacheStats sum;
  for (const auto& cache : caches_) {
    if (cache == nullptr) continue;
    const router::CacheStats one = cache->stats();
    sum.lookups += one.lookups;
    sum.hits += one.hits;
    sum.entries += one.entries;
    sum.bytes += one.bytes;
  }
  return sum;
}

[[gnu::always_inline]] inline bool Delivery::to_puller(const router::SubRef& ref,
                                                       const Parcel& parcel) {
  Endpoint* const target = reactor_.at(ref.connection);
  if (target == nullptr) return false;
  const SubscriptionRecord* const sub = target->subscriptions().at(ref.sub, ref.generation);
  const bool listens = sub != nullptr || target->has_bare_entries();
  const bool watches = parcel.message.literal_inbox && ref.import == 0 && listens &&
                       (sub == nullptr || sub->subject() != parcel.message.to);
  const bool taken = hand_over(*target, ref, parcel);
  if (!watches && (taken || (listens && !target->closing()))) parcel.request.end(true);
  return taken;
}

// Most messages are for a few plain subscribers of this reactor alone: there is nothing to send to others,
// nobody to pick, and no piece of a request to keep.
[[gnu::always_inline]] inline void Delivery::route_from(Endpoint& publisher, std::string_view to,
                                                        const proto::Message& message,
                                                        const net::SlabRef& slab,
                                                        const std::string_view* groups) {
  begin();
  const router::MatchResult* const match = cache_of(publisher.account()).find(to);
  if (!match->only_plain_on(reactor_.index()) || match->plain.size() >= SharedText::kMany) {
    if (!match->empty()) publisher.pauses().count_message();
    return route(match, to, publisher.account(), &publisher, message, slab, groups);
  }
  publisher.pauses().count_message();
  // Among many subscriptions, the record and its slot are both far away. So they are fetched side by side.
  prefetch(match->first_record);
  bool taken = false;
  for (const router::SubRef& ref : match->plain) {
    Endpoint* const target = reactor_.at(ref.connection);
    if (target == nullptr) continue;
    if (ref.import != 0) [[unlikely]] {
      match_ = match;
      taken |= to_importer_here(*target, ref, publisher, message, slab);
      continue;
    }
    if (match->first_record == nullptr) [[unlikely]]
      match->first_record = target->subscriptions().at(ref.sub, ref.generation);
    const Delivered result = target->deliver(ref, message, slab, publisher.cid());
    taken |= result == Delivered::yes || taken_with(*target, result, origin_of(&publisher));
  }
  reactor_.counters().count_fanout(match->plain.size());
  reactor_.apply_backpressure(&publisher);
  if (!taken && publisher.wants().no_responders && !message.reply.empty()) [[unlikely]]
    answer_no_responders(publisher, message);
  busy_ = false;
}

bool Delivery::to_importer_here(Endpoint& target, const router::SubRef& ref,
                                const Endpoint& publisher, const proto::Message& message,
                                const net::SlabRef& slab) {
  RequestPiece request;
  return to_importer(target, ref, {message, slab, origin_of(&publisher), request});
}

void Delivery::publish(Endpoint& publisher, const proto::Message& message,
                       const net::SlabRef& slab) {
  if (message.subject.starts_with('$') &&
      (!message.reply.empty() || domain_.covers(message.subject))) [[unlikely]]
    return publish_to_api(publisher, message, slab);
  route_from(publisher, message.subject, message, slab);
}

// The inbox of a pull is looked up here, because its subscription may end before the stream's reactor has the request.
[[gnu::noinline]] void Delivery::publish_to_api(Endpoint& publisher, proto::Message message,
                                                const net::SlabRef& slab) {
  if (domain_.covers(message.subject)) message = domain_.resolve(message);
  if (is_pull_request(message) && !message.reply.empty()) {
    const router::MatchResult& inbox = *cache_of(publisher.account()).find(message.reply);
    message.literal_inbox = inbox.has_literal && !inbox.crosses_border();
  }
  publish_to(message.subject, publisher, message, slab);
}

void Delivery::publish_to(std::string_view to, Endpoint& publisher, const proto::Message& message,
                          const net::SlabRef& slab) {
  if (!message.is_pulled) return route_from(publisher, to, message, slab);
  begin();
  publisher.pauses().count_message();
  match_ = cache_of(publisher.account()).find(to);
  if (!match_->only_plain_on(reactor_.index()) || match_->plain.size() > 1)
    return route(match_, to, publisher.account(), &publisher, message, slab);
  RequestPiece piece = RequestPiece::whole();
  to_puller(match_->plain.front(), {message, slab, origin_of(&publisher), piece});
  if (piece) publisher.on_undelivered(message);
  reactor_.counters().count_fanout(1);
  reactor_.apply_backpressure(&publisher);
  busy_ = false;
}

bool Delivery::has_receiver(const Account& account, std::string_view inbox) {
  const router::MatchResult& match = *cache_of(account).find(inbox);
  return match.has_literal || has_link_or_import(match);
}

bool Delivery::may_reach_link(const Account& account, std::string_view subject) {
  const router::MatchResult& match = *cache_of(account).find(subject);
  return match.crosses_border() || has_link_or_import(match);
}

void Delivery::publish_by_link(std::string_view to, Endpoint& link, const proto::Message& message,
                               const net::SlabRef& slab, const std::string_view* groups) {
  if (domain_.covers(to) && message.to.empty()) [[unlikely]] {
    const proto::Message resolved = domain_.resolve(message);
    // The other side knows no queue groups of the subject that this leads to, such as those for direct gets.
    return route_from(link, resolved.subject, resolved, slab, nullptr);
  }
  route_from(link, to, message, slab, groups);
}

void Delivery::publish_to_links(Endpoint& publisher, const proto::Message& message,
                                const net::SlabRef& slab) {
  begin();
  const router::MatchResult& match = *cache_of(publisher.account()).find(message.routed_subject());
  if (std::ranges::any_of(match.plain, is_of_link)) publisher.pauses().count_message();
  RequestPiece request;
  const Origin origin = origin_of(&publisher);
  const Parcel parcel{message, slab, origin, request};
  std::span<const router::SubRef> here;
  for (uint32_t index = 0; index < match.slices.size(); ++index) {
    const router::ReactorSlice& slice = match.slices[index];
    if (slice.reactor == router::kBorder) break;
    if (slice.reactor == reactor_.index()) {
      here = match.plain_on(slice);
    } else if (std::ranges::any_of(match.plain_on(slice), is_of_link)) {
      MailItem& item = mail(slice.reactor, MailItem::Kind::links, match, parcel);
      item.slice = index;
    }
  }
  to_links(match, here, parcel);
  reactor_.mailbox().end_message();
  reactor_.apply_backpressure(&publisher);
  busy_ = false;
}

void Delivery::to_links(const router::MatchResult& match, std::span<const router::SubRef> refs,
                        const Parcel& parcel) {
  match_ = &match;
  for (const router::SubRef& ref : refs)
    if (is_of_link(ref)) to_one(ref, parcel);
}

bool Delivery::is_elsewhere(const router::MatchResult& match) const {
  return !match.slices.empty() && match.groups.empty() && !match.crosses_border() &&
         std::none_of(match.slices.begin(), match.slices.end(),
                      [&](const auto& slice) { return slice.reactor == reactor_.index(); });
}

void Delivery::publish_run(std::string_view to, Endpoint& publisher,
                           std::span<const proto::Message> messages, const net::SlabRef& slab) {
  const router::MatchResult* const match = cache_of(publisher.account()).find(to);
  // Only a reactor that has all the subscribers can report that a message of the run was not delivered.
  if (messages.size() == 1 || !is_elsewhere(*match) ||
      (match->slices.size() > 1 && std::ranges::any_of(messages, &proto::Message::is_pulled))) {
    for (size_t left = messages.size(); left > 0; --left)
      publish_to(to, publisher, messages[left - 1], slab);
    return;
  }
  begin();
  RequestPiece request;
  const Origin origin = origin_of(&publisher);
  proto::Message run;
  run.payload = {reinterpret_cast<const char*>(messages.data()), messages.size_bytes()};
  const Parcel parcel{run, slab, origin, request};
  for (uint32_t slice = 0; slice < match->slices.size(); ++slice) {
    MailItem& item = mail(match->slices[slice].reactor, MailItem::Kind::run, *match, parcel);
    item.slice = slice;
  }
  for (size_t left = messages.size(); left > 0; --left)
    reactor_.counters().count_fanout(match->plain.size());
  reactor_.mailbox().end_message();
  reactor_.apply_backpressure(&publisher);
  busy_ = false;
}

[[gnu::always_inline]] inline void Delivery::pick_members(const router::MatchResult& match,
                                                          const Parcel& parcel,
                                                          std::vector<Picked>& picked) {
  for (uint32_t g = 0; g < match.groups.size(); ++g) {
    const router::QueueGroup& group = match.groups[g];
    if (parcel.groups != nullptr && !names_group(*parcel.groups, group.name)) continue;
    uint32_t member = group.weight == 0
                          ? static_cast<uint32_t>(reactor_.random().below(group.choice))
                          : group.link_of(reactor_.random().below(group.weight));
    if (chooser_ != nullptr) [[unlikely]] {
      const std::optional<uint32_t> chosen = chooser_->choose(group, member, parcel);
      if (!chosen) continue;
      member = *chosen;
    }
    if (group.members[member].reactor == reactor_.index())
      picked.push_back({g, member});
    else
      to_group(match, g, member, 0, parcel);
  }
}

// Other reactors come first: a subscriber here may be flushed at once, and what its client
// does then must not arrive there earlier.
[[gnu::always_inline]] inline const router::ReactorSlice* Delivery::send_to_others(
    const router::MatchResult& match, const Parcel& parcel, std::vector<Picked>& picked) {
  const router::ReactorSlice* here = nullptr;
  uint64_t fanout = match.groups.size();
  for (const router::ReactorSlice& slice : match.slices) {
    if (slice.reactor == router::kBorder) [[unlikely]]
      break;
    fanout += slice.end - slice.begin;
    if (slice.reactor == reactor_.index()) {
      here = &slice;
      continue;
    }
    MailItem& item = mail(slice.reactor, MailItem::Kind::plain, match, parcel);
    item.slice = static_cast<uint32_t>(&slice - match.slices.data());
  }
  picked.clear();
  pick_members(match, parcel, picked);
  reactor_.counters().count_fanout(fanout);
  return here;
}

[[gnu::always_inline]] inline bool Delivery::deliver_here(const router::MatchResult& match,
                                                          const router::ReactorSlice* here,
                                                          const std::vector<Picked>& picked,
                                                          const Parcel& parcel) {
  bool taken = here != nullptr && to_plain(match, *here, parcel);
  for (const Picked& one : picked) taken |= to_group(match, one.group, one.member, 0, parcel);
  return taken;
}

const router::ReactorSlice* Delivery::to_others(const router::MatchResult& match,
                                                const Parcel& parcel, std::vector<Picked>& picked) {
  return send_to_others(match, parcel, picked);
}

bool Delivery::to_here(const router::MatchResult& match, const router::ReactorSlice* here,
                       const std::vector<Picked>& picked, const Parcel& parcel) {
  return deliver_here(match, here, picked, parcel);
}

void Delivery::route(const router::MatchResult* match, std::string_view to, Account& account,
                     Endpoint* publisher, const proto::Message& message, const net::SlabRef& slab,
                     const std::string_view* groups) {
  if (match->crosses_border()) [[unlikely]]
    return route_across(to, account, publisher, message, slab, groups);
  RequestPiece request;
  const bool asks = !message.reply.empty() && publisher != nullptr &&
                    (publisher->wants().no_responders || message.is_pulled);
  if (asks) request = RequestPiece::whole();
  bool taken = false;
  if (!match->empty()) {
    // The cached result lives until the next find(), and delivering publishes nothing.
    const Origin origin = origin_of(publisher);
    if (match->slices.size() == 1 && match->groups.empty() &&
        match->slices.front().reactor != reactor_.index()) {
      // With several reactors this is the usual case, and it needs no loop.
      mail(match->slices.front().reactor, MailItem::Kind::plain, *match,
           {message, slab, origin, request});
      reactor_.counters().count_fanout(match->plain.size());
    } else {
      const bool several = match->slices.size() + match->groups.size() > 1;
      const Parcel parcel{message, slab, origin, request, several, false, false, groups};
      const router::ReactorSlice* const here = send_to_others(*match, parcel, picked_here_);
      taken = deliver_here(*match, here, picked_here_, parcel);
    }
    reactor_.mailbox().end_message();
    reactor_.apply_backpressure(publisher);
  } else if (publisher != nullptr && publisher->is_client()) {
    reactor_.counters().unheard.add(to, account.name, reactor_.now_ns());
  }
  if (request.end(taken)) answer_no_responders(*publisher, message);
  busy_ = false;
}

Origin Delivery::origin_of(const Endpoint* publisher) const {
  if (publisher == nullptr) return {0, 0, reactor_.index()};
  Origin origin{publisher->cid(), publisher->slot(), reactor_.index()};
  origin.is_client = publisher->is_client();
  origin.number = publisher->pauses().message_number() & Origin::kNumberMask;
  return origin;
}

bool Delivery::reaches_others(const Endpoint& link, bool only_links) const {
  const auto is_other = [&](const router::SubRef& ref) {
    const auto belongs_to = [&ref](const Origin& end) {
      return end.cid != 0 && ref.reactor == end.reactor && ref.connection == end.slot;
    };
    return !belongs_to(link.origin()) && !belongs_to(*publisher_) &&
           (!only_links || is_of_link(ref));
  };
  return std::ranges::any_of(match_->plain, is_other) ||
         std::ranges::any_of(match_->groups, [&](const router::QueueGroup& group) {
           return std::ranges::any_of(group.members, is_other);
         });
}

void Delivery::handle(MailItem& item) {
  begin();
  dispatch(item);
  if (item.traced) [[unlikely]]
    MessageTrace::of(item.slab).done();
  reactor_.mailbox().end_message();
  busy_ = false;
}

void Delivery::dispatch(MailItem& item) {
  const Parcel parcel{item.message, item.slab,      item.origin, item.request,
                      false,        item.by_import, item.traced};
  bool taken = false;
  switch (item.kind) {
    case MailItem::Kind::plain:
      taken = to_plain(*item.match, item.match->slices[item.slice], parcel);
      if (item.request.end(taken)) found_nobody(parcel);
      return;
    case MailItem::Kind::links:
      return to_links(*item.match, item.match->plain_on(item.match->slices[item.slice]), parcel);
    case MailItem::Kind::run: {
      const auto* const messages =
          reinterpret_cast<const proto::Message*>(item.message.payload.data());
      for (size_t left = item.message.payload.size() / sizeof(proto::Message); left > 0; --left) {
        RequestPiece piece = messages[left - 1].is_pulled ? RequestPiece::whole() : RequestPiece();
        const Parcel one{messages[left - 1], item.slab, item.origin, piece};
        to_plain(*item.match, item.match->slices[item.slice], one);
        if (piece) found_nobody(one);
      }
      return;
    }
    case MailItem::Kind::queue:
      taken = to_group(*item.match, item.group, item.member, item.tries, parcel);
      if (item.request.end(taken)) found_nobody(parcel);
      // It may have gone on to another reactor that is congested: what waits for it is bounded by
      // holding back who sends.
      if (reactor_.mailbox().congested()) hold_back(item.origin, Delivered::behind, {});
      return;
    case MailItem::Kind::stall:
      return hold_back(item.origin, static_cast<Delivered>(item.tries), item.receiver());
    case MailItem::Kind::nobody:
      return found_nobody(parcel);
    case MailItem::Kind::interest:
      return reactor_.interest_observer()->receive(item);
    case MailItem::Kind::none:
      return;
  }
}

bool Delivery::to_plain(const router::MatchResult& match, const router::ReactorSlice& slice,
                        const Parcel& parcel) {
  match_ = &match;
  if (parcel.message.is_pulled) {
    for (const router::SubRef& ref : match.plain_on(slice)) {
      to_puller(ref, parcel);
      reactor_.memory().check();
    }
    return false;
  }
  if (slice.end - slice.begin >= SharedText::kMany && !parcel.traced &&
      reactor_.shared_text().begin(parcel.message))
    return to_many(match.plain_on(slice), parcel);
  bool delivered = false;
  for (const router::SubRef& ref : match.plain_on(slice)) {
    delivered |= to_one(ref, parcel);
    reactor_.memory().check();
  }
  return delivered;
}

// Between begin() and end() of the shared text.
bool Delivery::to_many(std::span<const router::SubRef> refs, const Parcel& parcel) {
  SharedText& texts = reactor_.shared_text();
  bool delivered = false;
  for (const router::SubRef& ref : refs) {
    reactor_.memory().check();
    Endpoint* const target = ref.import == 0 ? reactor_.at(ref.connection) : nullptr;
    if (target == nullptr) {
      delivered |= to_one(ref, parcel);
      continue;
    }
    delivered |= taken_with(
        *target, target->deliver_alike(ref, parcel.message, parcel.slab, parcel.origin.cid, texts),
        parcel.origin);
  }
  texts.end();
  return delivered;
}

// True if it was delivered here. It may have gone on to another reactor.
bool Delivery::to_group(const router::MatchResult& match, uint32_t group, uint32_t member,
                        uint32_t tries, const Parcel& parcel) {
  match_ = &match;
  reactor_.memory().check();  // one message may go to thousands of groups
  const auto& members = match.groups[group].members;
  const auto count = static_cast<uint32_t>(members.size());
  for (; tries < count; ++tries, member = member + 1 == count ? 0 : member + 1) {
    const router::SubRef& ref = members[member];
    if (ref.reactor == reactor_.index()) {
      const bool is_pulled = parcel.message.is_pulled;
      if (is_pulled ? to_puller(ref, parcel) : to_one(ref, parcel)) return !is_pulled;
      continue;
    }
    MailItem& item = mail(ref.reactor, MailItem::Kind::queue, match, parcel);
    item.group = group;
    item.member = member;
    item.tries = tries;
    return false;
  }
  return false;
}

bool Delivery::to_one(const router::SubRef& ref, const Parcel& parcel) {
  Endpoint* target = reactor_.at(ref.connection);
  if (target == nullptr) return false;
  if (parcel.traced) [[unlikely]]
    return traced_to_one(*target, ref, parcel);
  return hand_over(*target, ref, parcel);
}

bool Delivery::hand_over(Endpoint& target, const router::SubRef& ref, const Parcel& parcel) {
  if (ref.import != 0) [[unlikely]]
    return to_importer(target, ref, parcel);
  const Delivered result = target.deliver(ref, parcel.message, parcel.slab, parcel.origin.cid);
  return result == Delivered::yes || taken_with(target, result, parcel.origin);
}

bool Delivery::taken_with(Endpoint& target, Delivered result, const Origin& origin) {
  if (result <= Delivered::yes) return result == Delivered::yes;
  if (result == Delivered::link_full)
    target.pause_publisher(origin);
  else
    hold_back(origin, result, target.origin());
  return true;
}

void Delivery::hold_back(const Origin& origin, Delivered why, const Origin& receiver) {
  if (origin.reactor == reactor_.index()) {
    if (Endpoint* publisher = reactor_.find(origin))
      why == Delivered::flooding ? publisher->pauses().wait_for_disk()
                                 : publisher->stall(why, receiver);
    return;
  }
  MailItem item;
  item.kind = MailItem::Kind::stall;
  item.tries = static_cast<uint32_t>(why);
  item.set_receiver(receiver);
  item.origin = origin;
  reactor_.mailbox().send(origin.reactor, std::move(item));
}

// All whom a request was for have gone while it was on its way.
void Delivery::found_nobody(const Parcel& parcel) {
  if (parcel.origin.reactor == reactor_.index()) {
    if (Endpoint* publisher = reactor_.find(parcel.origin))
      answer_no_responders(*publisher, parcel.message);
    return;
  }
  MailItem item;
  item.kind = MailItem::Kind::nobody;
  item.message = parcel.message;
  item.slab = parcel.slab.share();
  item.origin = parcel.origin;
  reactor_.mailbox().send(parcel.origin.reactor, std::move(item));
}

// To the first of the publisher's own subscriptions on the reply subject, queue groups aside.
// Looked up in the trie: the publisher may have very many.
void Delivery::answer_no_responders(Endpoint& publisher, const proto::Message& request) {
  if (request.is_pulled) return publisher.on_undelivered(request);
  // The request as its client sent it, if it has crossed the border of an account.
  const std::optional<ReplyMap::Asked> asked = answers_.asked(request.reply);
  proto::Message message = request;
  if (asked) [[unlikely]] {
    message.subject = asked->subject;
    message.reply = asked->reply;
  }
  const router::MatchResult* match = cache_of(publisher.account()).find(message.reply);
  for (const router::ReactorSlice& slice : match->slices) {
    if (slice.reactor != reactor_.index()) continue;
    for (const router::SubRef& ref : match->plain_on(slice))
      if (ref.connection == publisher.slot() && publisher.send_no_responders(ref, message)) return;
  }
}

}  // namespace pipit
