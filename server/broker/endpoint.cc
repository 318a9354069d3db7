#include "server/broker/endpoint.h"

#include <algorithm>
#include <utility>

#include "protocol/quote.h"
#include "protocol/subject.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/broker/link_id.h"
#include "server/broker/reactor.h"
#include "server/https/host_port.h"

namespace pipit {
namespace {

// Of the peer's, which whoever runs the server may want to know. What else is one is told in more
// words where it is found.
bool is_fault(proto::CloseReason reason) {
  switch (reason) {
    case proto::CloseReason::parse_error:
    case proto::CloseReason::protocol_violation:
    case proto::CloseReason::bad_client_protocol:
    case proto::CloseReason::no_responders_needs_headers:
    case proto::CloseReason::max_connections:
    case proto::CloseReason::max_control_line:
    case proto::CloseReason::max_payload:
      return true;
    default:
      return false;
  }
}

}  // namespace

std::string log_prefix(const net::PeerAddress& peer, const PeerInfo* info, WayIn way,
                       uint64_t cid) {
  std::string text;
  if (info != nullptr && !info->forwarded_for.empty()) text = info->forwarded_for + "/";
  text.append(join_host_port(peer.host, peer.port)).append(" - ").append(rules_of(way).log_label);
  return text.append(":").append(std::to_string(shown_number(cid))).append(" - ");
}

Endpoint::Endpoint(Reactor& reactor, uint32_t slot, uint64_t cid, WayIn way)
    : reactor_(reactor),
      broker_(reactor.broker()),
      account_(&broker_.accounts.global()),
      account_traffic_(&reactor.counters().traffic_of(*account_)),
      pauses_(reactor, *this, way == kInternal),
      cid_(cid),
      start_ns_(reactor.now_ns()),
      last_activity_ns_(reactor.now_ns()),
      slot_(slot),
      way_(way) {}

Endpoint::~Endpoint() {
  reactor_.memory().clients().forget(*this);
  // The last client of an account has left, and so have its subscriptions.
  if (is_client() && account_->connections.load(std::memory_order_relaxed) == 0)
    account_->interest.forget_changes();
}

Origin Endpoint::origin() const { return {cid_, slot_, reactor_.index()}; }

const net::PeerAddress& Endpoint::peer() const { return broker_.own_address; }

std::string Endpoint::refusal(std::string_view subject, std::string_view reply) {
  return reserved_subject(subject) ? proto::err::publish_violation(subject)
                                   : proto::err::reply_violation(reply);
}

std::string Endpoint::subscribe(std::string_view subject, std::string_view group,
                                std::string_view sid) {
  const std::string_view queue = router::queue_of(group);
  if (queue == kSystemQueue || !may_subscribe_to(subject, queue)) {
    count_violation(subject);
    return proto::err::subscribe_violation(subject, queue);
  }
  // Those in the process were checked where they called.
  const bool by_wire = is_client() && way_ != kInProcess;
  const uint32_t max_tokens = reactor_.settings().options.max_sub_tokens;
  if (by_wire && max_tokens > 0) {
    const ServedSubject asked = ServedSubject::of_subscription(subject);
    if (proto::count_tokens(asked.inner.empty() ? subject : asked.inner) > max_tokens)
      return proto::err::too_many_tokens(subject);
  }
  if (by_wire && max_subscriptions_ >= 0 && subscriptions_.size() >= to_size(max_subscriptions_))
    return std::string(proto::err::kMaxSubscriptions);
  if (subscriptions_.find(sid) != nullptr) return {};
  if (subject.size() > Subscriptions::kMaxText || group.size() > Subscriptions::kMaxText ||
      sid.size() > Subscriptions::kMaxText || !proto::is_valid_subject(subject))
    return std::string(proto::err::kInvalidSubject);
  // A client that was let in can always make requests.
  constexpr size_t kGrantedSubscriptions = 2;
  ClientMemory& memory = reactor_.memory().clients();
  if (subscriptions_.size() >= kGrantedSubscriptions)
    if (const std::string lack =
            memory.check_subscription(*this, subject.size() + group.size() + sid.size());
        !lack.empty())
      return std::string(proto::err::kNoMemoryForSubscription).append(lack);
  SubscriptionRecord& sub = subscriptions_.add(subject, group, sid, reactor_.next_generation());
  const ServedSubject served = served_by(sub);
  if (served) [[unlikely]] {
    if (std::string error = begin_served(sub, served); !error.empty()) {
      subscriptions_.remove(sub);
      return error;
    }
  }
  memory.add_subscription(*this, sub, static_cast<bool>(served));
  if (has_presence()) [[unlikely]]
    count_in_presence(sub, true);
  if (served) return {};
  filtered_ |= access_ != nullptr && access_->rights().overlaps_deny(subject, queue);
  listen(*account_, subject, sub, true, 0);
  if (const StreamImports* const imports = reactor_.delivery().imports(*account_)) [[unlikely]]
    for (const StreamRoute& route : imports->routes()) listen_abroad(route, sub, true);
  return {};
}

InterestChange Endpoint::change_of(std::string_view subject, const SubscriptionRecord& sub, bool on,
                                   bool by_import) const {
  // What has crossed the border of an account may be passed on to any link of the other one.
  const uint64_t link = is_leaf() && !by_import ? cid_ : 0;
  const uint32_t members = link == 0 || sub.queue_size == 0 ? 1 : sub.members;
  return {subject, sub.queue(), slot_, sub.slot, link, on ? members : 0};
}

void Endpoint::listen(Account& account, std::string_view subject, const SubscriptionRecord& sub,
                      bool on, uint16_t import) {
  const bool by_import = import != 0;
  if (is_leaf() && !by_import) import = router::by_link(sub.members);
  const router::SubRef ref{slot_, sub.slot, sub.generation, reactor_.index(), import};
  if (on) {
    size_t grown = 0;
    account.interest.insert(subject, sub.group(), ref, &grown);
    reactor_.memory().clients().add_to_trie(*this, sub, grown);
  } else {
    account.interest.remove(subject, sub.group(), ref);
  }
  if (InterestObserver* const observer = reactor_.observer_of(account)) [[unlikely]]
    observer->changed(account, change_of(subject, sub, on, by_import));
}

void Endpoint::set_members(SubscriptionRecord& sub, uint32_t members) {
  const auto now = static_cast<uint16_t>(std::clamp<uint32_t>(members, 1, UINT16_MAX));
  if (now == sub.members) return;
  const auto ref = [&](uint32_t count) {
    return router::SubRef{slot_, sub.slot, sub.generation, reactor_.index(),
                          router::by_link(count)};
  };
  // The new one first, so that a request always finds somebody.
  account_->interest.insert(sub.subject(), sub.queue(), ref(now));
  account_->interest.remove(sub.subject(), sub.queue(), ref(sub.members));
  sub.members = now;
  if (InterestObserver* const observer = reactor_.observer_of(*account_))
    observer->changed(*account_, change_of(sub.subject(), sub, true, false));
}

void Endpoint::listen_abroad(const StreamRoute& route, const SubscriptionRecord& sub, bool on) {
  if (served_by(sub)) return;
  if (const std::string there = route.to_listen_to(sub.subject()); !there.empty())
    listen(*route.from, there, sub, on, route.id);
}

uint32_t Endpoint::visit_interest(const Account& account, uint32_t sub, size_t count,
                                  const std::function<void(const InterestChange&)>& visit) const {
  const StreamImports* const imports = reactor_.delivery().imports(*account_);
  if (account_ != &account && imports == nullptr) return 0;
  return subscriptions_.for_some(sub, count, [&](const SubscriptionRecord& one) {
    if (served_by(one)) return;
    if (account_ == &account) visit(change_of(one.subject(), one, true, false));
    if (imports == nullptr) return;
    for (const StreamRoute& route : imports->routes()) {
      if (route.from != &account) continue;
      if (const std::string there = route.to_listen_to(one.subject()); !there.empty())
        visit(change_of(there, one, true, true));
    }
  });
}

void Endpoint::change_imports(const StreamImports* before, const StreamImports* now) {
  const auto each_new = [this](const StreamImports* all, const StreamImports* others, bool on) {
    if (all == nullptr) return;
    for (const StreamRoute& route : all->routes())
      if (others == nullptr || others->find(route.id) == nullptr)
        subscriptions_.for_each(
            [&](const SubscriptionRecord& sub) { listen_abroad(route, sub, on); });
  };
  each_new(before, now, false);
  each_new(now, before, true);
}

// Rights are about the subject that the message will have.
bool Endpoint::has_right_to_publish(std::string_view subject) {
  const DomainPrefix& domain = reactor_.delivery().domain();
  if (domain.covers(subject)) [[unlikely]]
    return access_->may_publish(domain.resolved(subject), reactor_.verdicts(), reactor_.now_ns());
  return access_->may_publish(subject, reactor_.verdicts(), reactor_.now_ns());
}

void Endpoint::count_violation(std::string_view subject) {
  reactor_.counters().forbidden.add(subject, account_->name, reactor_.now_ns());
}

bool Endpoint::has_lasting_right(std::string_view subject) {
  return access_ == nullptr || reactor_.verdicts().allowed(access_->rights(), subject);
}

void Endpoint::expect_answer(std::string_view reply) {
  access_->delivered(reply, reactor_.verdicts(), reactor_.now_ns());
}

void Endpoint::enter(std::string_view account) {
  Account& next = broker_.accounts.get(account);
  if (&next == account_) return;
  drop_subscriptions();
  if (counted_) {
    account_->connections.fetch_sub(1, std::memory_order_relaxed);
    next.connections.fetch_add(1, std::memory_order_relaxed);
  }
  tell_account();
  account_ = &next;
  account_traffic_ = &reactor_.counters().traffic_of(next);
  tell_account();
}

std::vector<std::string> Endpoint::set_rights(std::shared_ptr<const PermissionSet> rights) {
  if (rights == nullptr)
    access_.reset();
  else if (access_ == nullptr)
    access_ = std::make_unique<Access>(std::move(rights));
  else
    access_->change(std::move(rights));
  update_sender_rules();
  filtered_ = false;
  std::vector<SubscriptionRecord*> denied;
  subscriptions_.for_each([&](SubscriptionRecord& sub) {
    const ServedSubject served = served_by(sub);
    filtered_ |= access_ != nullptr && !served &&
                 access_->rights().overlaps_deny(sub.subject(), sub.queue());
    if (!may_subscribe_to(sub.subject(), sub.queue()))
      denied.push_back(&sub);
    else if (served)
      reactor_.service_of(served)->on_rights(*this, sub);
  });
  std::vector<std::string> errors;
  for (SubscriptionRecord* const sub : denied) {
    errors.push_back(proto::err::subscription_removed(sub->subject(), sub->queue(), sub->sid()));
    std::string line = "Removed sub " + proto::quoted(sub->subject());
    if (!sub->queue().empty()) line += " using queue " + proto::quoted(sub->queue());
    line += " (sid " + proto::quoted(sub->sid()) + ") - not authorized";
    say(LogLevel::info, line);
    remove_subscription(*sub);
  }
  return errors;
}

void Endpoint::unsubscribe(SubscriptionRecord& sub, bool has_max, uint64_t max) {
  if (has_max && max > sub.delivered)
    sub.max = max;
  else
    remove_subscription(sub);
}

void Endpoint::remove_subscription(SubscriptionRecord& sub) {
  if (in_presence_) [[unlikely]]
    count_in_presence(sub, false);
  const ServedSubject served = served_by(sub);
  if (served) [[unlikely]]
    reactor_.service_of(served)->end(*this, sub);
  else
    listen(*account_, sub.subject(), sub, false, 0);
  if (const StreamImports* const imports = reactor_.delivery().imports(*account_)) [[unlikely]]
    for (const StreamRoute& route : imports->routes()) listen_abroad(route, sub, false);
  reactor_.delivery().stopped_listening(*account_, sub.subject());
  on_removed(sub);
  reactor_.memory().clients().remove_subscription(*this, sub, static_cast<bool>(served));
  subscriptions_.remove(sub);
}

bool Endpoint::drop_subscriptions(size_t count) {
  PIPIT_ASSERT(subscriptions_.size() <= count || closing_);
  for (; count > 0 && subscriptions_.size() > 0; --count)
    remove_subscription(subscriptions_.last());
  return subscriptions_.size() == 0;
}

Delivered Endpoint::judge(size_t pending) {
  const auto max = to_size(reactor_.settings().options.max_pending);
  if (pending <= std::min(max / 4 * 3, reactor_.memory().stall_size())) [[likely]]
    return Delivered::yes;
  if (pending > max) {
    slow_consumer(proto::CloseReason::slow_consumer_pending);
    return Delivered::no;
  }
  // Dropped for this one, where that was asked for; a queue group tries another.
  if (reactor_.settings().options.no_fast_producer_stall)
    return pending > max / 4 * 3 ? Delivered::no : Delivered::yes;
  ++stalls_;
  return Delivered::behind;
}

void Endpoint::count_dropped(uint64_t messages) {
  dropped_ += messages;
  reactor_.counters().dropped_msgs += messages;
  details().dropped_ns = reactor_.now_ns();
}

bool Endpoint::has_dropped_lately() const {
  return dropped_ > 0 && details_ != nullptr &&
         reactor_.now_ns() - details_->dropped_ns < broker_.health_minute_ns;
}

void Endpoint::close_for_memory() {
  slow_consumer(proto::CloseReason::slow_consumer_pending,
                "the server is at its memory_limit, and holds " + std::to_string(backlog().bytes) +
                    " bytes for this client");
}

void Endpoint::slow_consumer(proto::CloseReason reason, std::string_view cause) {
  if (closing_) return;
  ++reactor_.counters().slow_consumers;
  account_->slow_consumers.fetch_add(1, std::memory_order_relaxed);
  std::string line = "Slow Consumer Detected: ";
  if (cause.empty())
    line += std::string(proto::reason_text(reason)) + " of " + std::to_string(pending_bytes()) +
            " bytes pending";
  line.append(cause);
  const MessageCount lost = pending_messages();
  if (is_link()) line += "; " + lost_text(lost);
  say(is_link() ? LogLevel::warning : LogLevel::info, line);
  ConnectionSnapshot client = snapshot(false);
  client.stop_ns = broker_.wall_ns(reactor_.now_ns());
  client.reason = proto::reason_text(reason);
  broker_.incidents.cut_off(client, lost);
  close(reason);
}

void Endpoint::close(proto::CloseReason reason) {
  if (closing_) return;
  closing_ = true;
  reason_ = reason;
  stop_ns_ = reactor_.now_ns();
  pauses_.close();
  if (opened_) {
    reactor_.remember_closed(*this);
    if (reason == proto::CloseReason::auth_violation || reason == proto::CloseReason::auth_timeout)
      note(ConnectionEvent::Kind::auth_failed, proto::reason_text(reason));
    note(ConnectionEvent::Kind::disconnected, proto::reason_text(reason));
  }
  drop_subscriptions(Reactor::kDropsPerTurn);
  if (is_fault(reason)) say(LogLevel::error, proto::reason_text(reason));
  if (broker_.log.debug())
    say(LogLevel::debug, "Client connection closed: " + std::string(proto::reason_text(reason)));
  on_close();
}

void Endpoint::be_counted() {
  opened_ = counted_ = true;
  account_->connections.fetch_add(1, std::memory_order_relaxed);
}

bool Endpoint::count_connection() {
  be_counted();
  note(ConnectionEvent::Kind::connected);
  const int64_t others = broker_.connections.fetch_add(1, std::memory_order_relaxed);
  return others < reactor_.settings().options.max_connections;
}

void Endpoint::leave_account() {
  if (admitted_to_ == nullptr) return;
  std::exchange(admitted_to_, nullptr)->admitted.fetch_sub(1, std::memory_order_relaxed);
}

void Endpoint::finish() {
  if (finished_) return;
  finished_ = true;
  leave_account();
  if (counted_) {
    counted_ = false;
    account_->connections.fetch_sub(1, std::memory_order_relaxed);
    tell_account();
    if (broker_.connections.fetch_sub(1, std::memory_order_relaxed) == 1 &&
        broker_.owner != nullptr)
      broker_.owner->on_last_client_gone();
  }
  reactor_.bury(*this);
}

void Endpoint::tell_account() {
  if (broker_.system != nullptr && (is_client() || is_link()))
    broker_.system->account_changed(*account_);
}

void Endpoint::tell_system(ConnectionEvent::Kind kind) {
  if (!(is_client() || is_leaf()) || !broker_.system->wanted()) return;
  ConnectionSnapshot client = snapshot(false);
  if (!accepted_) client.account = Accounts::kGlobal;  // it only said that it was another's
  broker_.system->client_changed(kind, std::move(client));
}

void Endpoint::note(ConnectionEvent::Kind kind, std::string_view reason) {
  if (broker_.system != nullptr) tell_system(kind);
  if (!reactor_.events().wanted()) return;
  const std::string_view transport = transport_name(way_);
  const bool known = details_ != nullptr;
  reactor_.events().note({kind, shown_number(cid_), transport, peer().host, peer().port,
                          known ? std::string_view(details_->name) : std::string_view(),
                          known ? std::string_view(details_->user) : std::string_view(), reason});
}

void Endpoint::append_who(std::string& line) const {
  const Details& d = *details_;
  std::string client = d.version.empty() ? "" : "v" + d.version;
  for (const std::string* part : {&d.lang, &d.name})
    if (!part->empty()) client += (client.empty() ? "" : ":") + *part;
  std::string account = account_->name;
  if (const std::string tag = broker_.name_tag(account); tag != account) account += "/" + tag;
  const std::string user = !d.user.empty() ? account + "/user:" + d.user
                           : d.token       ? account + "/token"
                                           : "";
  for (const std::string_view text : {std::string_view(client), std::string_view(user)}) {
    if (text.empty()) continue;
    proto::append_quoted(line, text);
    line += " - ";
  }
}

void Endpoint::say(LogLevel level, std::string_view what) const {
  std::string line = log_prefix(peer(), find_peer_info(), way_, cid_);
  if (accepted_) append_who(line);
  line += what;
  broker_.log.line(level, line);
}

Endpoint::LoginInfo Endpoint::login_info() const {
  LoginInfo own{{}, access_ == nullptr ? nullptr : &access_->rights(), 0};
  if (details_ == nullptr) return own;
  if (details_->proof != nullptr) own.user_name = details_->proof->user_name();
  if (details_->expires_ns != 0) own.expires_ns = details_->expires_ns - reactor_.now_ns();
  return own;
}

void Endpoint::note_pending_peak() {
  has_peak_ = true;
  details().pending_peak.note(pending_bytes(), reactor_.now_ns() / broker_.health_minute_ns);
}

uint64_t Endpoint::pending_peak(uint64_t pending) const {
  if (!has_peak_ || details_ == nullptr) return pending;
  return std::max(pending,
                  details_->pending_peak.bytes(reactor_.now_ns() / broker_.health_minute_ns));
}

void Endpoint::add_to_sums(ReactorSnapshot& sums) const {
  sums.open_traffic += traffic_;
  sums.open_pending_bytes += pending_bytes();
  sums.open_subscriptions += subscriptions_.size();
}

ConnectionSnapshot Endpoint::snapshot(bool with_subscriptions) const {
  ConnectionSnapshot s;
  s.cid = number();
  s.way = way_;
  s.ip = peer().host;
  s.port = peer().port;
  s.start_ns = broker_.wall_ns(start_ns_);
  s.last_activity_ns = broker_.wall_ns(last_activity_ns_);
  if (closing_) {
    s.stop_ns = broker_.wall_ns(stop_ns_);
    s.reason = proto::reason_text(reason_);
  }
  s.rtt_ns = rtt_ns_;
  s.pending_bytes = pending_bytes();
  s.pending_peak = pending_peak(s.pending_bytes);
  s.stalls = stalls_;
  s.dropped_msgs = dropped_;
  s.subscriptions = subscriptions_.size();
  s.traffic = traffic_;
  s.account = account_->name;
  if (details_ != nullptr) {
    s.name = details_->name;
    s.lang = details_->lang;
    s.version = details_->version;
    s.user = details_->user;
    s.tls_version = of_peer(&PeerInfo::tls_version);
    s.tls_cipher_suite = of_peer(&PeerInfo::tls_cipher_suite);
    s.tls_first = details_->tls_first;
    s.proxy = of_peer(&PeerInfo::proxy);
    if (details_->peer_info != nullptr) s.compression = details_->peer_info->compression;
  }
  if (with_subscriptions)
    subscriptions_.for_each([&](const SubscriptionRecord& sub) {
      s.subscriptions_list.push_back({std::string(sub.subject()), std::string(sub.queue()),
                                      std::string(sub.sid()), account_->name, sub.delivered,
                                      sub.max, number()});
    });
  return s;
}

}  // namespace pipit
