// Delivery: from a publish to everybody who wants it. The heart; read it after subject_trie.h.
//
// One a reactor. Matches in the reactor's cache, hands the message to local subscribers at once,
// and sends one mail item to each other reactor that has some, however many. A queue group gets the
// message at one random member; if that one cannot take it, the next in circular order is tried,
// wherever it lives. Such a message may come after newer ones: it is the only exception from the
// order that mailbox.h describes.
//
// A message crosses the border of an account on the publisher's reactor (delivery_borders.cc), and its
// parts are sent and delivered as those of one message: first to other reactors, then here.
//
// What accounts share are entries in their tries:
//   stream import   Each subscription of the importer is also in the exporter's trie, with the number of the import
//                   (SubRef::import). The subscriber's reactor gives the message its local subject.
//   service import  One entry in the importer's trie, which belongs to no reactor (kBorder).
//   reply           One entry "_R_.>" in the account of a service. The responder's reactor looks the requester up
//                   (reply_map.h).
//
// A request without a subscriber gets the reply 503 in order. If the members of a queue group on other reactors have
// left meanwhile, the last RequestPiece returns to the publisher's reactor for that reply.
//
// A pulled message (Message::is_pulled) returns in the same way if all its receivers are gone, to
// Endpoint::on_undelivered(). A receiver that refuses it is not gone, and would refuse a new delivery too. With
// Message::literal_inbox, subscribers with wildcards get the message but are no receivers, except behind imports and links.
//
// Rejected: a mail item for each subscriber; formatting by the sender, which would need the subscription ids and
// counters of the target; and an endpoint that subscribes in one account and publishes in another, whose messages would
// wait for the end of the turn and be overtaken.
#pragma once
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/message.h"
#include "server/accounts/account.h"
#include "server/accounts/import.h"
#include "server/broker/domain_prefix.h"
#include "server/broker/imports/reply_map.h"
#include "server/buffers/held_message.h"
#include "server/buffers/outgoing.h"
#include "server/router/match_cache.h"
#include "server/threads/mailbox.h"
#include "transport/slab.h"
#include "transport/timer_heap.h"

namespace pipit {

class Endpoint;
class MessageTrace;
enum class Delivered : uint8_t;
class Reactor;

class Delivery {
 public:
  // A message on its way.
  struct Parcel {
    const proto::Message& message;
    const net::SlabRef& slab;  // holds its bytes
    const Origin& origin;
    // Notes whether the request has found a subscriber, for the 503 reply. Mail to another reactor takes it
    // along.
    RequestPiece& request;
    bool several = false;    // there is more than one destination: each gets a part of `request`
    bool by_import = false;  // a service import brought it here: it is in no stream for others
    bool traced = false;     // `slab` names a MessageTrace, which notes each subscriber
    // Names of the queue groups that get it, with blanks between them; null: all do.
    const std::string_view* groups = nullptr;
  };
  using Named = HeldMessage;
  // An account that a message reaches, with its subject and its subscribers there.
  struct Destination {
    const Account* account;
    std::string subject;
    router::MatchRef match;  // not null
  };
  // Has the last word on which member of a queue group gets a message. It is called inside publish().
  class MemberChooser {
   public:
    // `drawn`: the member that would get it. Nothing: the group is not served.
    virtual std::optional<uint32_t> choose(const router::QueueGroup& group, uint32_t drawn,
                                           const Parcel& parcel) = 0;

   protected:
    ~MemberChooser() = default;
  };

  explicit Delivery(Reactor& reactor);
  ~Delivery();

  // `slab` holds the bytes that `message` points to.
  void publish(Endpoint& publisher, const proto::Message& message, const net::SlabRef& slab);
  // For those who listen to `to`; they see the message under its own subject.
  void publish_to(std::string_view to, Endpoint& publisher, const proto::Message& message,
                  const net::SlabRef& slab);
  // Are all who listen to `to` on other reactors, and none of them in a queue group or another account?
  bool is_elsewhere(const Account& account, std::string_view to) {
    return is_elsewhere(*cache_of(account).find(to));
  }
  // Does the same as a publish_to() for each, the oldest message last. All lie in `slab`, the list included, so
  // that another reactor gets one mail item. The publisher gets no 503 replies.
  void publish_run(std::string_view to, Endpoint& publisher,
                   std::span<const proto::Message> messages, const net::SlabRef& slab);
  // The same for a message of a leaf link. The server at its other end has chosen the queue groups that get it,
  // unless `groups` is null.
  void publish_by_link(std::string_view to, Endpoint& link, const proto::Message& message,
                       const net::SlabRef& slab, const std::string_view* groups);
  // Only for the leaf links of the publisher's account, and for no queue group.
  void publish_to_links(Endpoint& publisher, const proto::Message& message,
                        const net::SlabRef& slab);
  // publish() of a message that is traced, or with MessageTrace::only() its trace alone. The answer is how many
  // subscribers the trace may name.
  size_t publish_traced(Endpoint& publisher, const proto::Message& message, MessageTrace& trace);
  // From the server itself, to an account of its choice. Not inside publish() or handle().
  void publish_in(Account& account, std::string_view subject, std::string_view payload);
  // Applies the mappings of an account to a message of its clients; null: it keeps its subject. Valid
  // until the next call.
  const Named* map(const Mappings& mappings, const proto::Message& message,
                   const net::SlabRef& slab);
  // True for the reply subject that an import of this server has given to a request.
  bool is_own_reply(std::string_view subject) const { return answers_of(subject) != nullptr; }
  // Changes the message that map() has just returned.
  void set_skips_of_mapped(proto::Skips skips) { mapped_.message.skips = skips; }
  // A copy of `message` with these headers. A large payload stays in `slab`.
  Named with_headers(const proto::Message& message, const net::SlabRef& slab,
                     std::string_view headers) {
    return named(message, slab, message.subject, message.reply, headers);
  }
  // The stream imports of `account`, as this reactor knows them; null: none.
  const StreamImports* imports(const Account& account) {
    if (account.index < imports_.size() && imports_[account.index].known) [[likely]]
      return imports_[account.index].streams.get();
    return first_imports(account);
  }
  // A subscription here has ended: whoever asked a service by it is gone.
  void stopped_listening(const Account& account, std::string_view pattern) {
    if (answers_.measures()) [[unlikely]]
      abandon_answers(account, pattern);
  }
  // Takes what holds now. The answer is what did before.
  std::shared_ptr<const StreamImports> change_imports(const Account& account);
  // The rule by which publish() rewrites subjects of a JetStream domain.
  const DomainPrefix& domain() const { return domain_; }
  // See ReplyMap::root(). [any thread]
  const std::string& answers_root() const { return answers_.root(); }
  // For all that is published here from now on; null: members are drawn at random.
  void choose_by(MemberChooser* chooser) { chooser_ = chooser; }
  // Handles mail from another reactor.
  void handle(MailItem& item);
  // Frees the match caches of accounts without clients. Do not call it inside publish() or handle().
  void drop_idle_caches();
  // Shrink it only while the delivery is not busy().
  router::MatchMemory& match_memory() { return match_memory_; }

  // See MatchCache::expect_seldom().
  void expect_seldom(const Account& account, std::string_view subject) {
    cache_of(account).expect_seldom(subject);
  }
  // True if the subject has a subscriber on any reactor. For the reply subject of an imported request, that is a
  // subscriber in the requester's account. Not inside publish() or handle().
  bool has_interest(const Account& account, std::string_view subject) {
    const router::MatchResult& match = *cache_of(account).find(subject);
    return match.crosses_border() ? has_interest_across(account, subject) : !match.empty();
  }
  // The same for the receivers of a message with Message::literal_inbox.
  bool has_receiver(const Account& account, std::string_view inbox);

  // Where a message to `subject` would go now, also through service imports and as an answer to them. Accounts without
  // interest are left out. Of weighted mappings it draws one.
  std::vector<Destination> destinations(const Account& account, std::string_view subject);

  // Inside publish() or handle(): neither may be called now. Only the log is called from there.
  bool busy() const { return busy_; }

  // Inside deliver() of a leaf link: who has published the message, and whether it has a subscriber besides `link` and its
  // publisher. With `only_links` other subscribers do not count, as for publish_to_links().
  const Origin& publisher() const { return *publisher_; }
  bool reaches_others(const Endpoint& link, bool only_links) const;

  // True if a leaf link subscribes to `subject`, or if it enters another account, where one may. Not inside publish().
  bool may_reach_link(const Account& account, std::string_view subject);

  // The sum over all accounts.
  router::CacheStats cache_stats() const;

 private:
  struct Picked {
    uint32_t group, member;
  };

  struct AccountHop;
  struct Measured {
    Account* account;
    std::string subject, json;
  };

  // Begins busy(). Requires: the reactor's thread calls it, outside another delivery.
  void begin();
  void publish_to_api(Endpoint& publisher, proto::Message message, const net::SlabRef& slab);
  // route() for what a client publishes, with a lane of its own for most of it.
  void route_from(Endpoint& publisher, std::string_view to, const proto::Message& message,
                  const net::SlabRef& slab, const std::string_view* groups = nullptr);
  // `publisher` may be null: the server.
  void route(const router::MatchResult* match, std::string_view to, Account& account,
             Endpoint* publisher, const proto::Message& message, const net::SlabRef& slab,
             const std::string_view* groups = nullptr);
  // Sends to other reactors. `picked` and the returned slice are the subscribers on this one. route() has
  // the bodies of both inside it.
  const router::ReactorSlice* to_others(const router::MatchResult& match, const Parcel& parcel,
                                        std::vector<Picked>& picked);
  bool to_here(const router::MatchResult& match, const router::ReactorSlice* here,
               const std::vector<Picked>& picked, const Parcel& parcel);
  // Chooses a member of each queue group that gets the message. Appends members on this reactor to `picked`, and sends
  // the message to the reactors of the others.
  void pick_members(const router::MatchResult& match, const Parcel& parcel,
                    std::vector<Picked>& picked);
  const router::ReactorSlice* send_to_others(const router::MatchResult& match, const Parcel& parcel,
                                             std::vector<Picked>& picked);
  bool deliver_here(const router::MatchResult& match, const router::ReactorSlice* here,
                    const std::vector<Picked>& picked, const Parcel& parcel);

  // delivery_borders.cc
  void route_across(std::string_view to, Account& account, Endpoint* publisher,
                    const proto::Message& message, const net::SlabRef& slab,
                    const std::string_view* groups);
  // Delivers the message in all accounts that it reaches, clears `legs`, and ends busy().
  void deliver_legs(std::deque<AccountHop>& legs, Endpoint* publisher,
                    const std::string_view* groups);
  void expand(std::deque<AccountHop>& legs, size_t at, Endpoint* publisher);
  void add_request(std::deque<AccountHop>& legs, size_t at,
                   std::shared_ptr<const ServiceRoute> route, Endpoint* publisher);
  void add_answer(std::deque<AccountHop>& legs, size_t at, Endpoint* publisher);
  void add_leg(std::deque<AccountHop>& legs, AccountHop&& leg);
  bool has_interest_across(const Account& account, std::string_view subject);
  // Null: this server has not made the reply subject.
  ReplyMap* answers_of(std::string_view reply) const;
  std::string expect(ReplyMap::Expected expected);
  void forget(const std::string& reply);
  bool to_importer(Endpoint& target, const router::SubRef& ref, const Parcel& parcel);
  const StreamImports* first_imports(const Account& account);
  void abandon_answers(const Account& account, std::string_view pattern);
  void on_answers_due();
  void publish_measured();
  Named named(const proto::Message& message, const net::SlabRef& slab, std::string_view subject,
              std::string_view reply, std::string_view headers, std::string_view to = {});
  Named renamed(const proto::Message& message, const net::SlabRef& slab, std::string_view to,
                std::string_view reply, std::string_view headers);

  // delivery_trace.cc
  void trace_leg(std::deque<AccountHop>& legs, size_t at, MessageTrace& trace);
  bool traced_to_one(Endpoint& target, const router::SubRef& ref, const Parcel& parcel);
  bool traced_to_server(Endpoint& target, const router::SubRef& ref, const Parcel& parcel);

  // Sends the message to another reactor. The caller completes the item with the subscribers that it is for.
  MailItem& mail(uint16_t target, MailItem::Kind kind, const router::MatchResult& match,
                 const Parcel& parcel);
  bool is_elsewhere(const router::MatchResult& match) const;
  void dispatch(MailItem& item);
  bool to_plain(const router::MatchResult& match, const router::ReactorSlice& slice,
                const Parcel& parcel);
  void to_links(const router::MatchResult& match, std::span<const router::SubRef> refs,
                const Parcel& parcel);
  bool to_many(std::span<const router::SubRef> refs, const Parcel& parcel);
  bool to_group(const router::MatchResult& match, uint32_t group, uint32_t member, uint32_t tries,
                const Parcel& parcel);
  bool to_one(const router::SubRef& ref, const Parcel& parcel);
  // to_one() for a pulled message. Only this ends its RequestPiece as taken, so to_plain() and to_group() return false.
  bool to_puller(const router::SubRef& ref, const Parcel& parcel);
  bool hand_over(Endpoint& target, const router::SubRef& ref, const Parcel& parcel);
  bool to_importer_here(Endpoint& target, const router::SubRef& ref, const Endpoint& publisher,
                        const proto::Message& message, const net::SlabRef& slab);
  // Holds the publisher back if the subscriber is behind. True: the subscriber has the
  // message.
  bool taken_with(Endpoint& target, Delivered result, const Origin& origin);
  void hold_back(const Origin& origin, Delivered why, const Origin& receiver);
  void found_nobody(const Parcel& parcel);
  void answer_no_responders(Endpoint& publisher, const proto::Message& request);
  Origin origin_of(const Endpoint* publisher) const;

  Reactor& reactor_;
  router::MatchCache& cache_of(const Account& account) {
    if (account.index < caches_.size() && caches_[account.index] != nullptr) [[likely]]
      return *caches_[account.index];
    return new_cache(account);
  }
  router::MatchCache& new_cache(const Account& account);

  router::MatchMemory match_memory_;
  std::vector<std::unique_ptr<router::MatchCache>>
      caches_;  // by Account::index; null: not needed yet
  const DomainPrefix domain_;
  std::vector<Picked> picked_here_;  // members on this reactor for the message under way
  MemberChooser* chooser_ = nullptr;
  // Of the message under way; valid only inside deliver() of a leaf link.
  const router::MatchResult* match_ = nullptr;
  const Origin* publisher_ = nullptr;
  bool busy_ = false;

  struct Imports {
    bool known = false;
    std::shared_ptr<const StreamImports> streams;
  };
  class AnswersTimer final : public net::Timer {
   public:
    explicit AnswersTimer(Delivery& delivery) : delivery_(delivery) {}
    void on_timer(int64_t) override { delivery_.on_answers_due(); }

   private:
    Delivery& delivery_;
  };
  std::vector<Imports> imports_;  // by Account::index
  ReplyMap answers_;              // to requests that crossed a border here
  AnswersTimer answers_timer_{*this};
  int64_t answers_due_ns_ = 0;  // while it is armed
  ComposeArea area_;
  Named mapped_;
  std::string local_name_;          // of an imported message that is just delivered
  std::vector<Measured> measured_;  // services, by the message under way
};

}  // namespace pipit
