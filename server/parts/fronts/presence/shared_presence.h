// SharedPresence: makes one account's presence the union of that on all its fronts. presence_note.h has the messages.
//
// It subscribes to the subjects that have watchers here, and asks each other front for its lists: at first, after a missing
// number, and after an outage of either link. Until all have answered, the subject is incomplete: see Audience. While the link is
// not up, every subject is partial, and the users of other fronts leave after their grace.
//
// Used on the thread of its front.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/broker/endpoint.h"
#include "server/buffers/memory/ledger.h"
#include "server/parts/fronts/front.h"
#include "server/parts/fronts/presence/announcer.h"
#include "server/parts/fronts/presence/presence_note.h"
#include "server/parts/fronts/presence/remote_rooms.h"
#include "server/parts/presence/room_table.h"

namespace pipit::presence {

class SharedPresence final : public fronts::Part {
 public:
  explicit SharedPresence(fronts::Front& front);
  ~SharedPresence() override;
  SharedPresence(const SharedPresence&) = delete;

  void on_line() override;
  void on_front(const fronts::OtherFront& other) override;
  void on_settings() override;
  void on_tick() override;

 private:
  // A subject that has watchers, or had them a moment ago: a page that is reloaded needs no new lists.
  struct Interest {
    uint64_t listener = 0;  // 0: the front could not subscribe
    bool has_watchers = true;
  };
  using Interests = std::map<std::string, Interest, std::less<>>;

  // A request that is not wholly answered yet.
  struct Ask {
    uint64_t id = 0, parts = 0;
    int64_t sent_ns = 0, repeat_ns = 0, wait_ns = 0;
    bool is_for_gap = false;  // in one room, so it concerns each interest that matches the room
    bool is_lacking = false;  // the answer does not make the copy exact
  };
  using Asks = std::map<std::string, Ask, std::less<>>;  // by subject

  // Another front that is alive.
  struct Peer {
    Peer(RoomTable& table, const Account& account, MemoryCharge& charge)
        : rooms(table, account, charge) {}
    RemoteRooms rooms;
    Asks asks;
    std::map<uint64_t, Asks::iterator> asks_by_id;
    // When it last omitted a room. While this is set, each subject with wildcards is partial.
    std::optional<int64_t> omitted_ns;
  };
  using Peers = std::map<std::string, Peer, std::less<>>;  // by run

  // ---- Interest.
  void on_news();
  uint64_t listen(const std::string& subject);
  void subscribe(Interests::value_type& interest);
  Interests::iterator remove_interest(Interests::iterator interest);
  bool wants(std::string_view room) const;
  // Sets the completeness of an interest, or of all, in the table.
  void update(const Interests::value_type& interest);
  void update_all();
  void update_covering(std::string_view room);

  // ---- Other fronts.
  void on_others_known();
  void add_peer(const std::string& run);
  void receive(std::string_view payload);
  void receive_answer(Peer& peer, const PresenceNote& note);
  // Sends a request, unless one for the subject is open.
  Ask& ask(Peers::value_type& peer, std::string_view subject);
  void send_ask(Peers::value_type& peer, Asks::iterator ask);
  void ask_after_gap(Peers::value_type& peer, std::string_view room);
  static void end_ask(Peer& peer, Asks::iterator ask);
  void check_rooms();
  int64_t end_of_grace_ns() const;
  void set_max_bytes();

  fronts::Front& front_;
  Reactor& reactor_;
  const Account& account_;
  const std::shared_ptr<RoomTable> table_;
  // Tasks that other reactors post have a weak pointer to it.
  const std::shared_ptr<SharedPresence*> self_ = std::make_shared<SharedPresence*>(this);
  MemoryCharge interest_charge_, peer_charge_;
  Announcer announcer_;
  uint64_t own_listener_ = 0, common_listener_ = 0;
  Interests interests_;
  size_t unwatched_ = 0;  // entries of interests_ without watchers
  Peers peers_;           // empty unless knows_others_
  bool knows_others_ = false;
  uint64_t last_ask_ = 0;
  int64_t next_check_ns_ = 0, next_repetition_ns_ = 0;
  MemberTimer<SharedPresence> others_timer_{*this, &SharedPresence::on_others_known};
};

}  // namespace pipit::presence
