// Endpoint: one end of the broker's traffic: a connection (RemoteEndpoint), a client in the process, or a part of the
// server (InternalEndpoint). It has what they share: identity, subscriptions in the trie, permissions, echo,
// auto-unsubscribe, counters, and pausing.
//
// Lives on one reactor, in a slot of its table, and is touched by that thread only. Others name it
// by SubRef or Origin. Destroyed by the reactor at the end of the turn in which it finished
// closing, never inside one of its own calls.
//
// The reactor calls an endpoint only by the virtual functions of this class.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "protocol/errors.h"
#include "protocol/message.h"
#include "server/accounts/access.h"
#include "server/accounts/account.h"
#include "server/accounts/auth.h"
#include "server/broker/backpressure/pauses.h"
#include "server/broker/extensions.h"
#include "server/broker/link_id.h"
#include "server/broker/login_proof.h"
#include "server/broker/peer_info.h"
#include "server/broker/served_subject.h"
#include "server/broker/stats.h"
#include "server/broker/subscriptions.h"
#include "server/broker/trace/message_trace.h"
#include "server/broker/trace/trace_request.h"
#include "server/buffers/held_message.h"
#include "server/router/sub_ref.h"
#include "server/threads/mailbox.h"
#include "transport/byte_stream.h"
#include "transport/timer_heap.h"

namespace pipit {

class Reactor;
class SharedText;
struct Broker;
struct Outgoing;
struct Settings;

// A timer that calls a member function.
template <class T>
class MemberTimer final : public net::Timer {
 public:
  using Fire = void (T::*)();
  MemberTimer(T& owner, Fire fire) : owner_(owner), fire_(fire) {}
  void on_timer(int64_t) override { (owner_.*fire_)(); }

 private:
  T& owner_;
  Fire fire_;
};

enum class Delivered : uint8_t {
  no,  // the subscription is gone, or the publisher's own and echo is off
  yes,
  // Delivered, and the publisher has to pause, because this subscriber is far behind:
  behind,       // it still reads
  nearly_full,  // it still reads, and its buffer is nearly full; or it is a client in the process
  stopped,      // it has read nothing for a while
  // Delivered, and the publisher has to pause until fewer messages wait for the disk.
  flooding,
  // Delivered to a client for which much waits. The publisher is passed to Endpoint::pause_publisher().
  link_full,
};

// The messages that wait for one client, or that it has begun to send.
struct ClientBacklog {
  static constexpr size_t kLeast = 4096;  // less is not worth closing a client

  size_t bytes = 0;
  int64_t idle_ns = 0;  // since the client last took or sent some of them

  // High for a client that holds much and reads little.
  uint64_t weight() const { return bytes * (static_cast<uint64_t>(idle_ns / kNsPerMs) + 1); }
};

// UploadQueue's record of the large operation that a client is sending.
struct Upload {
  uint32_t size = 0;    // 0: there is none
  uint32_t steps = 0;   // of bytes that have arrived
  uint32_t period = 0;  // of its last progress
};

// The beginning of a line of the log about a connection: "203.0.113.7/127.0.0.1:4711 - wid:7 - ". `info` may be null.
std::string log_prefix(const net::PeerAddress& peer, const PeerInfo* info, WayIn way, uint64_t cid);

class Endpoint : private Pauses::Reader {
 public:
  Endpoint(Reactor& reactor, uint32_t slot, uint64_t cid, WayIn way);
  virtual ~Endpoint();
  Endpoint(const Endpoint&) = delete;

  // One message for the subscription in `ref`. `slab` holds the bytes of `message`. Never calls
  // out: no callback of the program, no publishing.
  virtual Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                            const net::SlabRef& slab, uint64_t origin_cid) = 0;
  // The same for one of many: `texts` has what others are sent of this message.
  virtual Delivered deliver_alike(const router::SubRef& ref, const proto::Message& message,
                                  const net::SlabRef& slab, uint64_t origin_cid, SharedText&) {
    return deliver(ref, message, slab, origin_cid);
  }
  // Sends 503 for its request to the subscription. False: that is gone, or the protocol has no such reply.
  virtual bool send_no_responders(const router::SubRef&, const proto::Message&) { return false; }
  // A subscriber of what this endpoint publishes is far behind: it pauses for a moment.
  virtual void stall(Delivered) { pauses_.stall(); }
  // Of a client whose deliver() has said link_full: calls wait_for_link() of the publisher, and later link_has_room().
  virtual void pause_publisher(const Origin&) {}
  // Pauses until link_has_room() of the same link. May be called inside a delivery, unlike the latter.
  virtual void wait_for_link(const Origin&) { pauses_.wait_for_link(); }
  virtual void link_has_room(const Origin&) { pauses_.link_has_room(); }
  Pauses& pauses() { return pauses_; }
  const Pauses& pauses() const { return pauses_; }

  // endpoint_trace.cc. What a trace says of the subscription in `ref`, and why deliver() would say no.
  MessageTrace::Egress judge_traced(const router::SubRef& ref, std::string_view subject,
                                    uint64_t origin_cid);
  // deliver() of a message that is traced, to an end of the server's own: a stream notes what it does with it.
  virtual Delivered deliver_traced(const router::SubRef& ref, const proto::Message& message,
                                   const net::SlabRef& slab, uint64_t origin_cid);

  // endpoint_served.cc, for a SubscriptionService.
  router::SubRef ref_of(const SubscriptionRecord& sub) const;
  // Delivers a copy of `message` to this one subscription.
  Delivered send_to(const router::SubRef& ref, const Outgoing& message);
  // Delivers the answer to a request to those of its own subscriptions that match `reply`, and to no other client.
  void send_answer(std::string_view reply, std::string_view payload);
  // Whether it takes a message of this size without falling behind. If not, SubscriptionService::on_room() follows.
  virtual bool has_room(size_t bytes);
  // Removes the subscription, and sends the client an error with this cause.
  void end_served(const router::SubRef& ref, std::string_view why);
  // Reports its subscriptions to presence again, because its identity or the subjects with presence may have changed.
  void renew_presence();
  // A silent client does not answer the server any more. It is still connected, but not present.
  void set_silent(bool is_silent);
  // The name of its user, or without an identity the name that the client gave itself.
  std::string_view display_name() const;
  // Null: it may do everything.
  std::shared_ptr<const PermissionSet> shared_rights() const {
    return access_ == nullptr ? nullptr : access_->shared_rights();
  }

  // Writes what deliver() left to the end of the turn.
  virtual void flush() = 0;
  // Has work of its own, as the next three say. The answer never changes.
  virtual bool works() const { return false; }
  // After Reactor::work_soon(): late in the turn, before what is published leaves.
  virtual void work() {}
  // Something is left for the next turn: the reactor may not sleep.
  virtual bool busy() const { return false; }
  // So much that was published waits for its disk that publishers wait, too.
  virtual bool is_behind() const { return false; }
  void close(proto::CloseReason reason);
  // Lame duck has begun: tells the client. False: it does not understand that, or not yet.
  virtual bool send_lame_duck() { return false; }
  // The settings were `before` until now: closes a client that would not be let in any more.
  virtual void on_settings(const Settings&) {}
  // Called when its LoginProof or the limits of its account may have changed.
  virtual void check_login() {}
  // Disconnects the client because its login is not valid any more after a reload.
  virtual void turn_away() { close(proto::CloseReason::auth_violation); }
  // Disconnects the client because a moderator has banned its user or logged it out. `why` is for the log.
  virtual void revoke_login([[maybe_unused]] std::string_view why) {
    close(proto::CloseReason::auth_revoked);
  }
  // Messages for it were dropped, as it reads too slowly: see ConflationQueue.
  void count_dropped(uint64_t messages);
  // Closes a client on a socket, and says that there are too many. False: it is none, and stays.
  virtual bool close_as_surplus() { return false; }
  // For MemoryGuard. The server's own endpoints have no backlog, and so are never closed.
  virtual ClientBacklog backlog() const { return {}; }
  virtual void count_buffers() {}  // calls MemoryGuard::charge()
  void close_for_memory();

  uint64_t cid() const { return cid_; }
  // As people see it: in monitoring, in events and in the log.
  uint64_t number() const { return cid_ & ~kStoresOwnMessages; }
  Origin origin() const;
  WayIn way() const { return way_; }
  // The address of its socket; "in-process" if it has none.
  virtual const net::PeerAddress& peer() const;
  Account& account() const { return *account_; }
  bool has_presence() const {
    const RoomOptions* const rooms = account_->rooms();
    return rooms != nullptr && !rooms->presence.empty() && is_client();
  }
  uint32_t slot() const { return slot_; }
  bool is_client() const { return way_.protocol < Protocol::leaf; }
  bool is_leaf() const { return way_.protocol == Protocol::leaf; }
  // It joins another server, and messages pass.
  bool is_link() const { return is_leaf() && accepted_; }
  bool closing() const { return closing_; }
  // Ends so many of its subscriptions at most. True: none is left. Requires, unless that is so: it
  // is closing.
  bool drop_subscriptions(size_t count = SIZE_MAX);
  size_t subscription_count() const { return subscriptions_.size(); }
  bool no_responders() const { return wants_.no_responders; }
  // Whether it may publish there by its own right, not only once as an answer.
  bool has_lasting_right(std::string_view subject);
  // If its permissions have a `reply` list, and JetStream has to know that for `subject`, this writes the header
  // Pipit-Requester and returns true. `permitted`: see requester_of().
  bool add_requester(std::string& headers, std::string_view subject,
                     std::string_view permitted) const;
  // Calls `visit` for its subscriptions that listen in `account`, by an import too. Looks at `count` slots of
  // subscriptions from `sub` on. Returns the next slot; 0: that was all.
  uint32_t visit_interest(const Account& account, uint32_t sub, size_t count,
                          const std::function<void(const InterestChange&)>& visit) const;
  // Its account imports other streams than before; either may be null.
  void change_imports(const StreamImports* before, const StreamImports* now);
  ConnectionSnapshot snapshot(bool with_subscriptions) const;
  void add_to_sums(ReactorSnapshot& sums) const;
  // The most of pending_bytes() lately: see PendingPeak. `pending`: what it is now.
  uint64_t pending_peak(uint64_t pending) const;
  // Whether count_dropped() was called in the last minute.
  bool has_dropped_lately() const;
  // The part of snapshot() that costs next to nothing.
  struct Figures {
    Traffic traffic;
    uint64_t pending_bytes = 0, subscriptions = 0;
    int64_t rtt_ns = 0, start_ns = 0;  // start_ns by the reactor's clock
  };
  Figures figures() const {
    return {traffic_, pending_bytes(), subscriptions_.size(), rtt_ns_, start_ns_};
  }
  // For the client itself.
  struct LoginInfo {
    std::string_view user_name;   // beside the key that it has logged in by; empty: none
    const PermissionSet* rights;  // null: it may do everything
    int64_t expires_ns;           // from now on; 0: never
  };
  LoginInfo login_info() const;
  // Of its last login: see user_identity.h. A reload may change it for a client that is no_auth_user.
  std::string_view identity() const {
    return details_ == nullptr ? std::string_view() : std::string_view(details_->identity);
  }
  // See LoginGrant::issued_ns.
  int64_t token_issued_ns() const { return details_ == nullptr ? 0 : details_->issued_ns; }

  // A publish that is refused for its names; refusal() has the text of the -ERR. nats-server routes
  // gateway replies and its Raft groups under these. Whoever answers to a reply publishes with rights
  // of its own: it shall not be made to ask JetStream for something, or to acknowledge.
  static bool refused(std::string_view subject, std::string_view reply) {
    return (may_be_reserved(subject) && reserved_subject(subject)) ||
           (may_be_reserved(reply) && reserved_reply(reply));
  }
  static std::string refusal(std::string_view subject, std::string_view reply);
  // Queue groups of this name belong to the server.
  static constexpr std::string_view kSystemQueue = "_sys_";

  uint32_t charged_bytes = 0;  // of MemoryGuard::charge()
  Upload upload;
  // The dirty list's mark.
  bool dirty = false;

 protected:
  // deliver() begins with wanted() and ends with count_out(): in the header, for they are called
  // for every message. Null: the subscription is gone, or the message is the client's own and echo
  // off.
  SubscriptionRecord* wanted(const router::SubRef& ref, std::string_view subject,
                             uint64_t origin_cid) {
    if (closing_ || (origin_cid == cid_ && !wants_.echo)) return nullptr;
    SubscriptionRecord* const sub = subscriptions_.at(ref.sub, ref.generation);
    if (sub != nullptr && filtered_ && !access_->rights().may_receive(subject, sub->queue()))
        [[unlikely]]
      return nullptr;
    return sub;
  }
  void count_out(SubscriptionRecord& sub, std::string_view reply, size_t size, Traffic& total) {
    if (access_ != nullptr && !reply.empty()) expect_answer(reply);
    ++traffic_.out_msgs;
    traffic_.out_bytes += size;
    ++total.out_msgs;
    total.out_bytes += size;
    if (++sub.delivered == sub.max) remove_subscription(sub);
  }
  // It is closing: subscriptions are gone. Ends with finish(), now or later.
  virtual void on_close() = 0;
  virtual void on_removed(const SubscriptionRecord&) {}
  virtual size_t pending_bytes() const = 0;
  // Of a leaf link: what is lost if it closes now.
  virtual MessageCount pending_messages() const { return {}; }
  // An error that is no answer to a call.
  virtual void tell_error(std::string_view text) { say(LogLevel::error, text); }
  // Call it if awaits_room_, when the client has taken what waited for it.
  void tell_room();

  void count_in(size_t size, Traffic& total) {
    ++traffic_.in_msgs;
    traffic_.in_bytes += size;
    ++total.in_msgs;
    total.in_bytes += size;
  }
  // Empty, or why not; also empty if `sid` is in use: then nothing changes.
  // `group`: a queue, or a shared subscription as router::kShareMark describes it.
  std::string subscribe(std::string_view subject, std::string_view group, std::string_view sid);
  void unsubscribe(SubscriptionRecord& sub, bool has_max, uint64_t max);
  void remove_subscription(SubscriptionRecord& sub);
  // Has the system account publish new connection counts, after a client or leaf link joined or left this account.
  void tell_account();
  // Of a leaf link: how many members of the queue group are at the other end.
  void set_members(SubscriptionRecord& sub, uint32_t members);

  // Asked once for each publish.
  bool may_publish_to(std::string_view subject) {
    return access_ == nullptr || has_right_to_publish(subject);
  }
  // publishing.h. Publishes a message of `publisher`, which is this endpoint, or refuses it. `Publisher` has
  // accept_publish(), refuse_publish() and kByWire: it may not use names that belong to servers.
  template <class Publisher>
  void publish(Publisher& publisher, const proto::Message& message, const net::SlabRef& slab);
  // publishing.h. The steps of it.
  inline const HeldMessage* mapped(const proto::Message& message, const net::SlabRef& slab);
  enum class Refusal : uint8_t { none, no_right, reserved_name };
  inline Refusal judge(const proto::Message& message, bool by_wire);
  // For the log.
  virtual void on_mapped(std::string_view, std::string_view) {}
  // Publishes a message if its headers ask for a trace, or refuses it. False: they do not, and nothing was done.
  bool publish_traced(const proto::Message& message, const net::SlabRef& slab);
  // False for nearly all messages: nothing in their headers concerns the server, and it adds none.
  bool needs_inspection(const proto::Message& message) const {
    return (message.header_size | has_sender_rules_) != 0 &&
           ((account_->inspects_headers() | has_sender_rules_) != 0 ||
            message.headers().find(TraceRequest::kDestination) != std::string_view::npos);
  }

  // ---- endpoint_sender.cc
  // Publishes a message that needs_inspection(), or refuses it. False: it is an ordinary one, and nothing was done.
  bool publish_inspected(const proto::Message& message, const net::SlabRef& slab, bool by_wire);
  // Call it when its login or the settings have changed. set_rights() does so.
  void update_sender_rules();
  // Null: it may do everything.
  virtual const PermissionSet* publisher_rights() const {
    return access_ == nullptr ? nullptr : &access_->rights();
  }
  // True: the reply subject or a header is not allowed to it, and the message was refused.
  bool refuse_as_sender(const proto::Message& message);
  // Sends the client an error, because it may not send the header `name` with this value.
  virtual void refuse_header(const proto::Message& message,
                             [[maybe_unused]] std::string_view name) {
    refuse_publish(message, true);
  }
  // `headers` with its own Pipit-User, or without a forged one. Nothing: they stay as they are.
  std::optional<std::string> sender_headers(std::string_view headers) const;
  // The message with sender_headers(), and with the header of add_requester().
  HeldMessage with_sender(const proto::Message& message, const net::SlabRef& slab);
  HeldMessage with_requester(const proto::Message& message, const net::SlabRef& slab);

  // The trace of a message that is refused for its size, as far as its headers are there.
  void trace_too_large(std::string_view subject, std::string_view headers, size_t size);
  // Tells the client. `by_rights`: it may not publish there; otherwise a name in it is reserved.
  virtual void refuse_publish(const proto::Message&, [[maybe_unused]] bool by_rights) {}
  virtual void accept_publish() {}
  // To the account of this name; subscriptions in the one before end.
  void enter(std::string_view account);
  // Counts the traffic of all clients of its account on this reactor.
  Traffic& account_traffic() { return *account_traffic_; }
  // Its rights from now on; null: it may do everything. Subscriptions that these do not allow end; the
  // answer is an error text for each.
  std::vector<std::string> set_rights(std::shared_ptr<const PermissionSet> rights);

  // Called when a full socket has room again: more has never waited since it filled up.
  void note_pending_peak();
  // With `pending` bytes to come it is behind, or too slow and closed (no), or fine.
  Delivered judge(size_t pending);
  // `cause` is for the log; empty: the reason.
  void slow_consumer(proto::CloseReason reason, std::string_view cause = {});
  // Counts it among the broker's connections until finish(). False: one too many.
  bool count_connection();
  // The same for one that the broker has counted already.
  void be_counted();
  // It does not count any more among the clients that its account may have.
  void leave_account();
  // Last call: gone at the end of the turn. Idempotent.
  void finish();
  // Tells the program, if it wants to know. `reason` is a static text.
  void note(ConnectionEvent::Kind kind, std::string_view reason = {});
  // "127.0.0.1:4711 - cid:7 - "v1.2:go:name" - "$G/user:joe" - what", as far as it is known.
  void say(LogLevel level, std::string_view what) const;

  // Bytes that may wait for a client in the process before has_room() says no.
  static constexpr size_t kServedWindow = size_t{64} << 10;

  struct Details {  // as the client gave them, for monitoring
    std::string name, lang, version, user;
    std::string identity;                 // LoginGrant::identity
    std::unique_ptr<PeerInfo> peer_info;  // null: all of it is empty
    std::shared_ptr<const LoginProof> proof;
    std::shared_ptr<const Credentials> given;  // LoginGrant::given
    std::unique_ptr<AccountLimits> limits;     // its own, by its login; null: it has none
    int64_t expires_ns = 0;  // when its login ends, by the reactor's clock; 0: never
    int64_t dropped_ns = 0;  // the latest count_dropped(), by the same clock
    int64_t issued_ns = 0;   // LoginGrant::issued_ns
    PendingPeak pending_peak;
    SenderSettings sender;  // LoginGrant::sender
    bool tls_first = false;
    bool token = false;  // it showed one
  };
  struct Wants {
    bool echo : 1, headers : 1, no_responders : 1;
  };
  Details& details() {
    if (details_ == nullptr) details_ = std::make_unique<Details>();
    return *details_;
  }
  PeerInfo& peer_info() {
    if (find_peer_info() == nullptr) details().peer_info = std::make_unique<PeerInfo>();
    return *details_->peer_info;
  }
  void set_own_limits(const AccountLimits& limits) {
    details().limits =
        limits == AccountLimits() ? nullptr : std::make_unique<AccountLimits>(limits);
  }
  AccountLimits own_limits() const {
    return details_ != nullptr && details_->limits != nullptr ? *details_->limits : AccountLimits();
  }
  const PeerInfo* find_peer_info() const {
    return details_ == nullptr ? nullptr : details_->peer_info.get();
  }
  // Reads a field without allocating the PeerInfo.
  std::string_view of_peer(std::string PeerInfo::*field) const {
    const PeerInfo* const info = find_peer_info();
    return info == nullptr ? std::string_view() : std::string_view(info->*field);
  }

  Reactor& reactor_;
  Broker& broker_;
  Account* account_;
  Traffic* account_traffic_;
  Account* admitted_to_ = nullptr;  // where it counts in Account::admitted
  int64_t max_subscriptions_ = -1;  // -1: none
  Subscriptions subscriptions_;
  std::unique_ptr<Details> details_;
  std::unique_ptr<Access> access_;  // null: it may do everything
  Pauses pauses_;
  uint64_t cid_;  // that of a leaf link changes once, before messages pass: see link_id.h
  Traffic traffic_;
  int64_t start_ns_, stop_ns_ = 0, rtt_ns_ = 0;
  int64_t last_activity_ns_;  // messages and subscriptions; PING and PONG are none
  uint64_t stalls_ = 0;       // times that a publisher was held back because of us
  uint64_t dropped_ = 0;      // messages, see count_dropped()
  const uint32_t slot_;
  const WayIn way_;
  proto::CloseReason reason_ = proto::CloseReason::client_closed;
  Wants wants_{};
  // 1 if it is_named_, or has a `reply` list. No bool, so that it shares a branch with the size of the headers.
  uint8_t has_sender_rules_ = 0;
  bool is_named_ : 1 = false;    // the server writes its identity into Pipit-User
  bool is_trusted_ : 1 = false;  // its own Pipit-User stays
  bool accepted_ : 1 = false;    // as who it said it is
  bool counted_ : 1 = false;     // in Broker::connections
  bool opened_ : 1 = false;      // monitoring knows it
  bool closing_ : 1 = false;
  bool finished_ : 1 = false;
  bool has_peak_ : 1 = false;     // in details_, which a look at all clients otherwise leaves alone
  bool awaits_room_ : 1 = false;  // has_room() has said no

 private:
  // A subscription matched what is denied to the user: from then on each message is asked about, on
  // all of them, as in nats-server. A consumer brings stored messages to other subjects than theirs.
  bool filtered_ = false;
  bool in_presence_ : 1 = false;  // presence may count some of its subscriptions
  bool is_silent_ : 1 = false;
  uint32_t traced_ = 0;  // subscribers in traces, since it has waited for one

  // Null: it has no `reply` list.
  const PermissionSet* bounded_rights() const;
  bool may_reply_to(std::string_view subject) const;
  // The name of a header that an endpoint with sender rules may not send; empty: there is none.
  std::string_view forbidden_header(std::string_view headers) const;
  std::string_view destination_of(const TraceRequest& request) const;
  MessageTrace::Ingress ingress(std::string_view subject, std::string_view headers) const;
  // By its first byte, which is all that most names are looked at for.
  static bool may_be_reserved(std::string_view name) {
    return !name.empty() && (name.front() == '$' || name.front() == '_');
  }
  static bool reserved_subject(std::string_view subject) {
    return begins_with_more(subject, "_GR_.") || begins_with_more(subject, "$GR.") ||
           subject.starts_with("$NRG.");
  }
  static bool reserved_reply(std::string_view reply) {
    return reply.starts_with("_R_.") || begins_with_more(reply, "_GR_.") ||
           begins_with_more(reply, "$GR.") || begins_with_more(reply, "$JS.") ||
           reply.starts_with(ServedSubject::kPrefix);
  }
  // And does not end there.
  static bool begins_with_more(std::string_view name, std::string_view prefix) {
    return name.size() > prefix.size() && name.starts_with(prefix);
  }
  // Adds the subscription to the account's trie, or removes it, and tells leaf links of it.
  void listen(Account& account, std::string_view subject, const SubscriptionRecord& sub, bool on,
              uint16_t import);
  InterestChange change_of(std::string_view subject, const SubscriptionRecord& sub, bool on,
                           bool by_import) const;
  // The same in the exporting account.
  void listen_abroad(const StreamRoute& route, const SubscriptionRecord& sub, bool on);
  // Kind::none: the subscription is in the trie.
  ServedSubject served_by(const SubscriptionRecord& sub) const {
    return is_client() ? ServedSubject::of_subscription(sub.subject()) : ServedSubject();
  }
  // endpoint_served.cc
  bool may_subscribe_to(std::string_view subject, std::string_view queue) const;
  // Returns the error for the client, or nothing.
  std::string begin_served(const SubscriptionRecord& sub, const ServedSubject& served);
  void count_in_presence(const SubscriptionRecord& sub, bool is_subscribed);
  // For a subject that begins with ServedSubject::kPrefix. False: it is an ordinary message.
  bool serve_request(const proto::Message& message);
  void tell_system(ConnectionEvent::Kind kind);
  bool has_right_to_publish(std::string_view subject);
  void count_violation(std::string_view subject);
  void expect_answer(std::string_view reply);
  void append_who(std::string& line) const;
};

}  // namespace pipit
