// SharedSubscriptions: the places of sessions in the queue groups of one account. A session with a shared subscription of QoS 1 or 2 has a
// seat in the group, whether its client is connected or not. A message with QoS 1 or 2 for which a seat is chosen is
// copied into the queue of that session. Other messages reach the client by its own subscription.
//
// Any thread.
//
// The publisher writes the copy for a chosen seat with its other copies, before it acknowledges. In the trie the name
// of a group includes a hash of the filter, so filters with one group name stay apart.
// A seat accepts only the messages that the session's group permissions allow.
#pragma once
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "server/broker/delivery.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

class SharedSubscriptions {
 public:
  // While it lives, it chooses the members of queue groups for one message with QoS 1 or 2 that `publisher` routes. If it
  // chooses a seat, the group gets nothing from Delivery, and the publisher has to write the copy that is added to `shares`.
  // Groups that `shares` names already get nothing either. [the reactor of the publisher]
  class Choosing final : public Delivery::MemberChooser {
   public:
    Choosing(SharedSubscriptions& seats, Reactor& reactor, uint64_t publisher,
             std::vector<Share>& shares);
    ~Choosing();
    Choosing(const Choosing&) = delete;
    std::optional<uint32_t> choose(const router::QueueGroup& group, uint32_t drawn,
                                   const Delivery::Parcel& parcel) override;

   private:
    SharedSubscriptions& seats_;
    Reactor& reactor_;
    const uint64_t publisher_;
    std::vector<Share>& shares_;
    const size_t known_;
  };

  // Call this once, before any other function. In the account's trie, a seat appears as `owner`
  // with the seat's number in SubRef::sub.
  void begin(Account& account, const router::SubRef& owner);
  // `hash` is the hash of the client id. `device` is null if the client is offline. `since_ns` is not earlier than
  // SessionSubscription::since_ns.
  void add(const QueueFilter& wish, const std::string& hash, const Origin* device,
           std::shared_ptr<const PermissionSet> permissions, int64_t since_ns);
  void remove(const QueueFilter& wish, const std::string& hash);
  // A seat takes no messages while the session's queue lacks its filter. Does nothing if there is no such seat.
  void set_has_queue(const QueueFilter& wish, const std::string& client_id, bool has_queue);
  // Seats also get the messages of these stream imports, which may be null.
  void set_imports(std::shared_ptr<const StreamImports> imports);
  // Removes all seats.
  void clear();
  // Updates the seats of a session. Call it before a device subscribes, when its permissions have changed, and with null
  // after its subscriptions have ended.
  void be_present(const Session& session, const Origin* device);
  bool empty() const { return is_empty_.load(std::memory_order_acquire); }
  bool is_seat(router::SubRef member) const;
  // Whether the client of one of the group's seats is connected.
  bool has_connected(const std::string& group);

  // The names of the groups that have a seat.
  std::vector<std::string> groups();

  // The session whose queue gets a message that has reached this seat. Its hash is empty if the seat does not take it.
  Share taker(uint32_t number, std::string_view subject);
  // The same for a message that was noted at this Unix time. It chooses the first seat from `drawn` on that is not newer.
  Share taker(const router::QueueGroup& group, std::string_view subject, int64_t noted_ns,
              size_t drawn);
  // Chooses another seat, if there is one, for a copy that has waited while its session ended.
  void replace_ended(Share& share, std::string_view subject);

 private:
  // The group, its pattern, and the hash of the client id.
  using Seat = std::tuple<std::string, std::string, std::string>;
  struct Member {
    uint32_t number = 0;
    std::shared_ptr<const PermissionSet> permissions;
    int64_t since_ns = 0;
    bool has_queue = true;
  };
  // The reactor and the slot of a device.
  using Place = std::pair<uint16_t, uint32_t>;

  // The caller of these functions must hold the mutex.
  void place(const Seat& seat, const Origin* device);
  std::string taker_for(uint32_t number, std::string_view subject, int64_t noted_ns = INT64_MAX);
  bool accepts(const Seat& seat, std::string_view subject, int64_t noted_ns) const;
  bool has_group(const std::string& name) const;
  bool is_seated(const router::SubRef& member, const std::string& group,
                 std::string_view subject) const;
  bool is_subscribed(const router::SubRef& member, std::string_view subject) const;

  std::atomic<bool> is_empty_{true};
  std::mutex mutex_;  // guards the members below
  Account* account_ = nullptr;
  router::SubRef owner_;
  std::shared_ptr<const StreamImports> imports_;
  std::map<Seat, Member> members_;
  std::map<uint32_t, Seat> seats_;
  std::map<Seat, Place> present_;
  std::set<std::pair<Place, Seat>> by_place_;  // the same
  uint32_t last_number_ = 0;
  std::string last_taker_;  // the hash of the last member that substituted for an offline one
};

}  // namespace pipit::mqtt
