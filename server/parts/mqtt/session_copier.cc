#include "server/parts/mqtt/session_copier.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "jetstream/config/memory_sizes.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/short_hash.h"
#include "server/broker/broker.h"
#include "server/broker/mqtt_subjects.h"
#include "server/broker/reactor.h"
#include "server/config/config_listeners.h"
#include "server/parts/mqtt/across_links.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/own_copy.h"
#include "server/parts/mqtt/peers/peer_session.h"
#include "server/parts/mqtt/service.h"
#include "server/parts/mqtt/sessions/filters.h"
#include "server/parts/mqtt/stream_copy.h"
#include "transport/loop.h"

namespace pipit::mqtt {
namespace {

size_t memory_of_copy(const proto::Message& message) {
  return sizeof(StoredPublish) + message.headers().size() + message.body().size();
}

// Only the message itself can show this, because it may have crossed a link.
bool is_republished(const proto::Message& message) {
  return message.reply.empty() && proto::header_value(message.headers(), "Nats-Stream") &&
         proto::header_value(message.headers(), "Nats-Sequence");
}

// Sessions get a rejected message unless its sender retries it. A stream never retries a republish. A device does not learn what a stream
// answers, and an outbox stores only for the hub, so their messages are retried only if they have an id.
bool is_withheld(const PendingCopies::Copy& copy, js::PublishResult::Kind kind) {
  using enum js::PublishResult::Kind;
  if (kind != rejected) return kind == duplicate;
  if (is_republished(copy.held.message)) return false;
  return !(copy.by_device || copy.result->by_outbox) ||
         proto::header_value(copy.held.message.headers(), "Nats-Msg-Id").has_value();
}

// Upper bounds for the times at which a session has subscribed.
struct SubscriptionTimes {
  // A connected client changes few of its many filters at a time, and has no SUBACK yet. So the current time will do.
  SubscriptionTimes(const Session& session, bool is_now)
      : latest_ns(is_now ? net::Loop::unix_ns() : 0) {
    if (is_now) return;
    for (const SessionSubscription& sub : session.subscriptions) {
      latest_ns = std::max(latest_ns, sub.since_ns);
      if (!sub.filter.starts_with('$')) continue;
      for (const QueueFilter& wish : queue_filters_of(sub.filter))
        by_group[wish.group] = sub.since_ns;
    }
  }
  int64_t of(const QueueFilter& shared) const {
    const auto found = by_group.find(shared.group);
    return found == by_group.end() ? latest_ns : found->second;
  }

  int64_t latest_ns;
  std::map<std::string, int64_t> by_group;
};

}  // namespace

SessionCopier& SessionCopier::open(Reactor& reactor, MqttAccount& realm, SharedSubscriptions& seats,
                                   std::function<void()> closed) {
  const uint32_t slot = reactor.take_slot();
  const uint64_t cid = reactor.broker().next_cid.fetch_add(1, std::memory_order_relaxed);
  auto collector =
      std::make_unique<SessionCopier>(reactor, slot, cid, realm, seats, std::move(closed));
  SessionCopier& opened = *collector;
  reactor.add(std::move(collector));
  opened.follow_storage(false);
  // It flushes inside the task, so that a later look_at_consumers() finds the copies.
  realm.publish_results().listen([&reactor, self = opened.origin()] {
    reactor.mailbox().post([&reactor, self] {
      if (Endpoint* const found = reactor.find(self)) found->flush();
    });
  });
  realm.publish_results().ledger.listen([&reactor, self = opened.origin()] {
    reactor.mailbox().post([&reactor, self] {
      if (Endpoint* const found = reactor.find(self); found != nullptr && !found->closing())
        static_cast<SessionCopier*>(found)->noted_.advance();
    });
  });
  return opened;
}

SessionCopier::SessionCopier(Reactor& reactor, uint32_t slot, uint64_t cid, MqttAccount& realm,
                             SharedSubscriptions& seats, std::function<void()> closed)
    : InternalEndpoint(reactor, slot, cid),
      realm_(realm),
      seats_(seats),
      closed_(std::move(closed)),
      heard_since_(reactor.next_generation()),
      copying_bytes_(broker_.memory, MemoryKind::mqtt, 1024),
      live_ids_(broker_.memory) {
  wants_.headers = wants_.echo = true;
  pauses().never_stall();
  enter(realm.account().name);
  seats_.begin(account(), own_ref());
  set_imports(current_imports());
}

// Without MQTT clients, nobody could read a retained message that is only in memory.
void SessionCopier::follow_storage(bool has_store) {
  if (closing_) return;
  const std::string subjects = std::string(Records::kRetained) + ">";
  if (has_store || serves(broker_.options, ListenerOptions::Protocol::mqtt)) {
    (void)subscribe(subjects, {}, subjects);
    if (const SubscriptionRecord* const sub = subscriptions_.find(subjects))
      retained_since_ = sub->generation;
  } else if (SubscriptionRecord* const sub = subscriptions_.find(subjects)) {
    remove_subscription(*sub);
  }
}

// A client may publish as soon as it has its SUBACK, so this cannot wait for the reactor. Unchanged
// filters stay active throughout.
void SessionCopier::change(const Session& session, const QueueFilters& before,
                           const QueueFilters& now, const Origin* device) {
  const std::string hash = proto::short_hash(session.client_id);
  const bool of_peer = is_peer_session(session.client_id);
  const SubscriptionTimes times(session, device != nullptr || now.empty());
  const std::lock_guard lock(mutex_);
  std::atomic<int64_t>& last_subscribed_ns = realm_.publish_results().ledger.last_subscribed_ns;
  last_subscribed_ns = std::max(last_subscribed_ns.load(), times.latest_ns);
  realm_.publish_results().subscriber = slot_;
  for (const QueueFilter& wish : now)
    if (wish.group.empty())
      add(wish.pattern, of_peer);
    else
      seats_.add(wish, hash, device, session.access.group_permissions(), times.of(wish));
  for (const QueueFilter& wish : before)
    if (wish.group.empty())
      remove(wish.pattern, of_peer);
    else if (!now.contains(wish))
      seats_.remove(wish, hash);
  if (wanted_by_.empty() && wanted_by_peers_.empty() && seats_.empty())
    realm_.publish_results().subscriber = js::PublishResults::kNobody;
}

void SessionCopier::add(const std::string& pattern, bool of_peer) {
  if ((of_peer ? wanted_by_peers_ : wanted_by_)[pattern]++ > 0) return;
  const router::SubRef ref = of_peer ? peers_ref() : own_ref();
  account().interest.insert(pattern, {}, ref);
  BareEntry{pattern, {}, ref}.change_imports(nullptr, imports_.get());
  if (!of_peer) announce_later(pattern);
}

void SessionCopier::remove(const std::string& pattern, bool of_peer) {
  auto& counts = of_peer ? wanted_by_peers_ : wanted_by_;
  const auto found = counts.find(pattern);
  if (found == counts.end() || --found->second > 0) return;
  counts.erase(found);
  const router::SubRef ref = of_peer ? peers_ref() : own_ref();
  account().interest.remove(pattern, {}, ref);
  BareEntry{pattern, {}, ref}.change_imports(imports_.get(), nullptr);
  if (!of_peer) announce_later(pattern);
}

std::vector<std::string> SessionCopier::patterns() {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> all;
  all.reserve(wanted_by_.size());
  for (const auto& [pattern, count] : wanted_by_) all.push_back(pattern);
  return all;
}

bool SessionCopier::has_pattern(std::string_view pattern) {
  const std::lock_guard lock(mutex_);
  return wanted_by_.contains(pattern);
}

bool SessionCopier::has_patterns() {
  const std::lock_guard lock(mutex_);
  return !wanted_by_.empty();
}

void SessionCopier::announce_later(const std::string& pattern) {
  if (!may_have_links(broker_.settings()->options)) return;
  reactor_.mailbox().post([home = &reactor_, self = origin(), pattern] {
    if (Endpoint* const found = home->find(self))
      static_cast<SessionCopier*>(found)->announce(pattern);
  });
}

// Links announce subscriptions, not entries of the trie. deliver() ignores what comes by these subscriptions.
void SessionCopier::announce(const std::string& pattern) {
  if (closing_ || pattern.starts_with(kMqttSubjects)) return;
  realm_.peer_queues().note_own(pattern);
  if (has_pattern(pattern))
    (void)subscribe(pattern, {}, pattern);
  else if (SubscriptionRecord* const sub = subscriptions_.find(pattern))
    remove_subscription(*sub);
}

std::shared_ptr<const StreamImports> SessionCopier::current_imports() const {
  // From this call on, the reactor reports each change.
  (void)reactor_.delivery().imports(account());
  const Borders* const borders = account().borders();
  return borders == nullptr ? nullptr : borders->streams;
}

void SessionCopier::set_imports(std::shared_ptr<const StreamImports> imports) {
  const std::lock_guard lock(mutex_);
  if (imports == imports_) return;
  for (const auto& [pattern, count] : wanted_by_)
    BareEntry{pattern, {}, own_ref()}.change_imports(imports_.get(), imports.get());
  for (const auto& [pattern, count] : wanted_by_peers_)
    BareEntry{pattern, {}, peers_ref()}.change_imports(imports_.get(), imports.get());
  seats_.set_imports(imports);
  imports_ = std::move(imports);
}

void SessionCopier::on_settings(const Settings& before) {
  set_imports(current_imports());
  if (may_have_links(before.options)) return;
  const std::lock_guard lock(mutex_);
  for (const auto& [pattern, count] : wanted_by_) announce_later(pattern);
}

// Returns Delivered::no for a message that it copies for all sessions, because the copier is not a
// responder.
Delivered SessionCopier::deliver(const router::SubRef& ref, const proto::Message& message,
                                 const net::SlabRef& slab, uint64_t origin_cid) {
  if (closing_) return Delivered::no;
  const bool by_device = (origin_cid & kStoresOwnMessages) != 0;
  if (ref.generation == retained_since_ && !by_device) take_retained(message, origin_cid);
  if (ref.generation != heard_since_) return Delivered::no;
  const bool is_for_peers = ref.sub == kMqttPeerPatterns;
  const bool is_for_seat = ref.sub != 0 && !is_for_peers;
  const bool by_import = is_imported(ref, message, origin_cid);
  if (message.skips == proto::Skips::queues && !is_for_seat && !by_import) return Delivered::no;
  if (by_import ? is_internal_write(message, origin_cid) : by_device && !is_for_seat)
    return Delivered::no;
  const bool is_in_stream = !by_device && !by_import && realm_.is_in_stream(reactor_, message);
  uint8_t qos =
      by_device ? qos_in(message.headers()).value_or(0) : qos_by_link(message, origin_cid);
  const bool has_own_qos = qos > 0;
  if (qos == 0 && is_in_stream && !is_for_peers) qos = 1;
  if (qos == 0) return Delivered::no;
  Share share;
  if (is_for_seat) {
    share = seats_.taker(ref.sub, message.subject);
    if (share.hash.empty()) return Delivered::no;
  } else if (ref.import != 0) {
    if (!is_new_import(message)) return Delivered::no;
  } else if (!collected_.empty()) {
    // The message arrives once for each matching pattern; copy it only once.
    const HeldMessage& last = collected_.back().held;
    if (last.slab.get() == slab.get() && last.message.subject.data() == message.subject.data() &&
        last.message.payload.data() == message.payload.data())
      return Delivered::no;
  }
  collected_.push_back({{message, slab.share()},
                        std::move(share),
                        qos,
                        is_in_stream,
                        has_own_qos,
                        realm_.senders().find(reactor_.index(), message.headers(), origin_cid)});
  PendingCopies::Copy& copy = collected_.back();
  if (has_own_qos && !by_device && !is_for_seat)
    copy.via = Via::of_link(realm_.senders().find(reactor_.index(), plain_headers(1), origin_cid),
                            origin_cid);
  // While the sessions are in memory, stored ones may still need the peer's queued copy.
  if (copy.via && !by_import && realm_.queues().is_kept())
    live_ids_.add(LiveIds::key_of(copy.via->sender, message));
  // A stream import lends the new subject only for this delivery. The mark tells equal client ids of two accounts apart.
  if (ref.import != 0) {
    std::string headers(message.headers());
    proto::set_header(headers, kImportedHeader, "1");
    copy.held = own_copy(message.subject, message.reply, headers, message.body());
  }
  if (by_import)
    import_writes_.insert(copy.import_write = realm_.imported_copies().first_attempts().begin());
  reactor_.mark_dirty(*this);
  return is_for_seat ? Delivered::yes : Delivered::no;
}

// Each delivery of a stream import may have other addresses, so the publisher's count identifies the message.
bool SessionCopier::is_new_import(const proto::Message& message) {
  const Origin& from = reactor_.delivery().publisher();
  if (from.cid != last_import_.cid || from.number != last_import_.number)
    last_import_subjects_.clear();
  last_import_ = from;
  if (std::ranges::count(last_import_subjects_, message.subject) > 0) return false;
  last_import_subjects_.emplace_back(message.subject);
  return true;
}

// The stream stores every such message, so remove it there if it exceeds a limit or is a deletion
// marker. A message that only lacks memory stays, because the stream has acknowledged it.
void SessionCopier::take_retained(const proto::Message& message, uint64_t origin_cid) {
  if (realm_.records().set_retained(message, origin_cid, reactor_.settings().options.mqtt) !=
          Retained::Kept::refused ||
      !message.subject.starts_with(kMqttRetained) || !realm_.queues().is_kept())
    return;
  reactor_.mailbox().post([home = &reactor_, self = origin(), realm = &realm_,
                           subject = std::string(message.subject.substr(kMqttRetained.size()))] {
    if (home->find(self) != nullptr) realm->records().rewrite_retained(realm->api(*home), subject);
  });
}

void SessionCopier::flush() {
  if (closing_ || reactor_.delivery().busy()) return;
  last_import_subjects_.clear();
  for (PendingCopies::Copy& each : std::exchange(collected_, {})) {
    copying_bytes_.add(memory_of_copy(each.held.message));
    pending_.add(std::move(each));
  }
  for (PendingCopies::Copy& each :
       pending_.advance(realm_.publish_results().take(), !seats_.empty()))
    store(each);
  reactor_.mailbox().publish();
  if (!pending_.begin_round()) return;
  reactor_.visit_all([](Reactor&) {},
                     [home = &reactor_, self = origin()] {
                       if (auto* const found = static_cast<SessionCopier*>(home->find(self))) {
                         found->pending_.end_round();
                         found->flush();
                       }
                     });
}

void SessionCopier::store(PendingCopies::Copy& ready) {
  const proto::Message& message = ready.held.message;
  const size_t bytes = memory_of_copy(message);
  // A stream accepts a message before its commit. If the store rolls it back, its publisher gets an error after all.
  js::AcceptedMessage original;
  std::function<bool()> is_revoked;
  if (ready.is_in_stream) {
    original = ready.result->accepted;
    if (original.ticket != 0 && is_withheld(ready, js::PublishResult::Kind::rejected))
      is_revoked = [&broker = broker_, original] { return was_rolled_back(broker, original); };
  }
  if (ready.is_in_stream &&
      (is_withheld(ready, ready.result->kind) || (is_revoked && is_revoked()))) {
    copying_bytes_.remove(bytes);
    return copies_.end(ready.write);
  }
  LiveIds::Key live_id;
  if (ready.via) {
    live_id = LiveIds::key_of(ready.via->sender, message);
    std::string headers(message.headers());
    ready.via->mark(headers);
    ready.held = own_copy(message.subject, message.reply, headers, message.body());
  }
  std::shared_ptr<StoredPublish> copy;
  if (ready.is_in_stream) {
    if (original.seq == 0 && is_republished(message))
      original.expires_ns = expiry_of_republished(message.headers());
    copy = make_stream_copy(message.subject, message.headers(), message.body(), original, 0,
                            std::move(ready.share), ready.qos);
    copy->insists = true;
    copy->gives_up = is_revoked;
  } else {
    copy = std::make_shared<StoredPublish>();
    copy->subject = message.subject;
    copy->to_queues = ready.share.hash.empty();
    if (!copy->to_queues) copy->shares.push_back(std::move(ready.share));
    copy->qos = ready.qos;
    copy->insists = storing_bytes_ <
                    std::min(uint64_t{16} << 20, js::room_in_transit(*broker_.memory.jetstream()));
    copy->held = std::move(ready.held);
  }
  copy->from = ready.sender;
  storing_bytes_ += bytes;
  if (original.ticket == 0) unnoted_[ready.write] = {copy, original.stream};
  copy->done = [this, home = &reactor_, self = origin(), number = ready.write, bytes, is_revoked,
                original, live_id](const Result<void>& result) {
    if (home->find(self) == nullptr) return;
    if (result.ok()) live_ids_.set_stored(live_id);
    end_copy(number, bytes);
    if (result.ok() || closing_ || (is_revoked && is_revoked()) ||
        original.has_expired(net::Loop::unix_ns()))
      return;
    count_dropped_copies(broker_, account(), original.stream, js::DroppedCopies::Cause::not_stored,
                         1, result.error().text);
    log_dropped_copies(broker_);
  };
  if (ready.import_write != 0) return store_imported(copy, ready.import_write);
  realm_.records().store(realm_.api(reactor_), copy);
}

void SessionCopier::store_imported(const std::shared_ptr<StoredPublish>& copy,
                                   uint64_t import_write) {
  JsApiClient& api = realm_.api(reactor_);
  const auto first = std::make_shared<StoredPublish>();
  first->held = {copy->held.message, copy->held.slab.share()};
  first->subject = copy->subject;
  first->from = copy->from;
  first->qos = copy->qos;
  first->to_queues = copy->to_queues;
  first->shares = copy->shares;
  first->gives_up = [] { return true; };
  first->done = [this, home = &reactor_, self = origin(), &api, copy,
                 import_write](const Result<void>& result) {
    if (home->find(self) == nullptr) return;
    import_writes_.erase(import_write);
    realm_.imported_copies().first_attempts().end(import_write);
    if (result.ok() || !copy->insists || !is_retriable(result)) return copy->done(result);
    copy->attempts = 1;
    api.in_a_second([realm = &realm_, &api, copy] { realm->records().store(api, copy); });
  };
  realm_.records().store(api, first);
}

void SessionCopier::after_copies(const std::function<void()>& then) {
  flush();
  if (!copies_.wait(then)) then();
}

std::vector<Share> SessionCopier::targets(std::string_view subject, int64_t noted_ns) {
  std::vector<Share> shares;
  const router::MatchRef match = account().interest.match(subject);
  if (!match) return shares;
  const router::SubRef self = own_ref();
  if (std::ranges::find(match->plain, self) != match->plain.end()) shares.emplace_back();
  for (const router::QueueGroup& group : match->groups) {
    const auto drawn = static_cast<size_t>(reactor_.random().below(group.choice));
    if (Share share = seats_.taker(group, subject, noted_ns, drawn); !share.hash.empty())
      shares.push_back(std::move(share));
  }
  return shares;
}

// After the close, nobody calls change() any more.
void SessionCopier::withdraw() {
  close(proto::CloseReason::client_closed);
  seats_.clear();
  const std::lock_guard lock(mutex_);
  for (const auto& [pattern, count] : std::exchange(wanted_by_, {}))
    account().interest.remove(pattern, {}, own_ref());
  for (const auto& [pattern, count] : std::exchange(wanted_by_peers_, {}))
    account().interest.remove(pattern, {}, peers_ref());
}

void SessionCopier::end_copy(uint64_t number, size_t bytes) {
  unnoted_.erase(number);
  copies_.end(number);
  storing_bytes_ -= bytes;
  copying_bytes_.remove(bytes);
}

void SessionCopier::on_close() {
  collected_.clear();
  set_imports(nullptr);
  for (const uint64_t number : std::exchange(import_writes_, {}))
    realm_.imported_copies().first_attempts().end(number);
  // A copy whose first attempt has no answer yet is usually stored.
  for (const auto& [number, unnoted] : std::exchange(unnoted_, {}))
    if (const auto copy = unnoted.copy.lock();
        copy != nullptr && copy->attempts > (copy->result.error().code == Errc::timeout ? 1 : 0))
      count_dropped_copies(broker_, account(), unnoted.stream, js::DroppedCopies::Cause::not_stored,
                           1, "the server has stopped, or the account was removed, before a retry");
  closed_();
  noted_.close();
  js::PublishResults& results = realm_.publish_results();
  // Other reactors may still store messages, which the next load has to queue.
  if (realm_.queues().is_kept() && results.may_have_interest())
    results.ledger.assumes_interest = true;
  results.subscriber = js::PublishResults::kNobody;
  results.listen(nullptr);
  results.ledger.listen(nullptr);
  finish();
}

}  // namespace pipit::mqtt
