#include "server/parts/presence/presence.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "protocol/subject.h"
#include "protocol/subject_bytes.h"
#include "server/broker/broker.h"
#include "server/broker/extensions.h"
#include "server/broker/reactor.h"
#include "server/broker/served_subject.h"
#include "server/parts/presence/room_table.h"

namespace pipit::presence {
namespace {

constexpr std::string_view kNotConfigured = "the configuration has no presence for this subject";

// True if the account has presence for `subject`, or for any room that its wildcards match.
bool covers_room(const Account& account, std::string_view subject) {
  const RoomOptions* const rooms = account.rooms();
  return rooms != nullptr && std::ranges::any_of(rooms->presence, [subject](const auto& pattern) {
           return proto::collide(pattern, subject);
         });
}

// With `filter_subscriptions`, a device is also granted subscriptions that get nothing.
bool may_receive_in(const Endpoint& client, const SubscriptionRecord& sub, std::string_view room) {
  const PermissionSet* const rights = client.rights().get();
  return rights == nullptr || rights->may_read(room, sub.queue());
}

// Other clients receive the name of a room as a subject.
bool may_name_room(const Endpoint& client, std::string_view room) {
  return proto::is_portable_subject(room) || !client.sender().is_visitor();
}

// The room in which the subscription counts; empty: none.
std::string_view room_of(const Endpoint& client, const SubscriptionRecord& sub) {
  const ServedSubject served = ServedSubject::of_subscription(sub.subject());
  if (served.kind == ServedSubject::Kind::presence) return {};
  // The MQTT filter "a/#" creates a subscription to "a", too. Its sid has the wildcard.
  if (client.way().protocol == Protocol::mqtt && sub.sid().find('#') != std::string_view::npos)
    return {};
  const std::string_view subject = served ? served.inner : sub.subject();
  if (proto::has_wildcard(subject) || !covers_room(client.account(), subject)) return {};
  if (!may_name_room(client, subject)) return {};
  return may_receive_in(client, sub, subject) ? subject : std::string_view();
}

// The generation cannot be the key, because it may wrap around during a subscription's lifetime.
uint64_t key_of(const Endpoint& client, const SubscriptionRecord& sub) {
  return uint64_t{client.slot()} << 32 | sub.slot;
}

// Keeps the seats of one reactor's subscriptions in the table that all reactors share.
class PresenceService final : public SubscriptionService {
 public:
  PresenceService(Reactor& reactor, std::shared_ptr<RoomTable> table)
      : reactor_(reactor), table_(std::move(table)) {}
  ~PresenceService() override { reactor_.timers().cancel(timer_); }
  PresenceService(const PresenceService&) = delete;

  const std::shared_ptr<RoomTable>& table() const { return table_; }

  std::string begin(Endpoint& client, const SubscriptionRecord& sub,
                    const ServedSubject& served) override {
    if (!covers_room(client.account(), served.inner)) return std::string(kNotConfigured);
    if (!may_name_room(client, served.inner))
      return "the subject contains a control character or invalid UTF-8";
    watchers_[key_of(client, sub)] =
        table_->watch(client.account(), served.inner, client.subscriptions().ref_of(sub),
                      served.is_count ? Form::count : Form::list, reactor_.after(0));
    set_timer();
    return {};
  }

  void end(Endpoint& client, const SubscriptionRecord& sub) override {
    table_->unwatch(watchers_.extract(key_of(client, sub)).mapped());
  }

  // The client may have gained or lost permissions for rooms.
  void on_rights(Endpoint& client, const SubscriptionRecord& sub) override {
    const RoomTable::Seat& seat = watchers_.find(key_of(client, sub))->second;
    if (!proto::has_wildcard(seat.subject())) return;
    table_->restart(seat);
    set_timer();
  }

  void count(Endpoint& client, const SubscriptionRecord& sub, bool is_present) override {
    const std::string_view room = is_present ? room_of(client, sub) : std::string_view();
    const auto former = users_.find(key_of(client, sub));
    if (former == users_.end()) {
      if (room.empty()) return;
      users_[key_of(client, sub)] = join(client, room);
    } else if (room.empty()) {
      leave(client, sub, former->second);
      users_.erase(former);
    } else {
      // Join before leaving, so that watchers see no change if the identity is the same.
      leave(client, sub, std::exchange(former->second, join(client, room)));
    }
    set_timer();
  }

  void on_settings() override {
    std::vector<router::SubRef> ended;
    for (const auto& [key, seat] : watchers_)
      if (!covers_room(seat.account(), seat.subject())) ended.push_back(seat.watcher->ref);
    for (const router::SubRef& ref : ended)
      reactor_.at(ref.connection)->served().end(ref, kNotConfigured);
    for (uint32_t slot = 0; slot < reactor_.slot_count(); ++slot)
      if (Endpoint* const client = reactor_.at(slot)) client->served().renew_presence();
  }

  void set_timer() {
    if (const int64_t due_ns = table_->next_due_ns(); due_ns != net::TimerHeap::kNever)
      reactor_.timers().arm(timer_, due_ns);
  }

 private:
  RoomTable::Seat join(const Endpoint& client, std::string_view room) {
    const std::string number = "#" + std::to_string(client.number());
    const ClientDetails& details = client.details();
    const Person person =
        Person::of(details.identity.empty() ? number : details.identity, details.display_name(),
                   details.proof == nullptr ? std::string_view() : details.proof->presence_data());
    return table_->join(client.account(), room, person, Place::local);
  }

  void leave(const Endpoint& client, const SubscriptionRecord& sub, const RoomTable::Seat& seat) {
    const RoomOptions* const rooms = client.account().rooms();
    const bool has_grace = rooms != nullptr && !client.details().identity.empty() &&
                           may_receive_in(client, sub, seat.subject());
    table_->leave(seat, Place::local, has_grace ? reactor_.after(rooms->presence_grace_ns) : 0);
  }

  void on_timer() {
    table_->report(reactor_);
    set_timer();
  }

  Reactor& reactor_;
  const std::shared_ptr<RoomTable> table_;
  std::unordered_map<uint64_t, RoomTable::Seat> users_, watchers_;  // by key_of()
  MemberTimer<PresenceService> timer_{*this, &PresenceService::on_timer};
};

}  // namespace

std::shared_ptr<RoomTable> table_of(Reactor& reactor) {
  return static_cast<PresenceService&>(*reactor.presence()).table();
}

void schedule_reports(Reactor& reactor) {
  static_cast<PresenceService&>(*reactor.presence()).set_timer();
}

void serve(Reactor& reactor) {
  Broker& broker = reactor.broker();
  const auto* const first = static_cast<PresenceService*>(broker.reactors[0]->presence().get());
  reactor.presence() = std::make_unique<PresenceService>(
      reactor, first != nullptr ? first->table() : std::make_shared<RoomTable>(broker.memory));
}

}  // namespace pipit::presence
