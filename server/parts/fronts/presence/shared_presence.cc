#include "server/parts/fronts/presence/shared_presence.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "protocol/sorted_subjects.h"
#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/parts/presence/presence.h"

namespace pipit::presence {
namespace {

// In heartbeats. A room that has become empty is not repeated, so one that stays unconfirmed is asked for.
constexpr int64_t kRepetitionBeats = 6, kUnconfirmedBeats = 8;
constexpr size_t kMaxUnwatched = 1024;
constexpr size_t kMaxGapsOfPeer = 1024;
// Applies even if this link allows more, because another link of the hub may have a lower limit.
constexpr size_t kMaxNoteBytes = size_t{32} << 10;
// An estimate, with its subscription. A request of each front comes on top.
constexpr size_t kInterestBytes = 512, kAskBytes = 256;

}  // namespace

SharedPresence::SharedPresence(fronts::Front& front)
    : front_(front),
      reactor_(front.reactor()),
      account_(front.account()),
      table_(table_of(reactor_)),
      interest_charge_(reactor_.broker().memory, MemoryKind::subscriptions),
      peer_charge_(reactor_.broker().memory.new_owner(account_.name, "presence of other fronts"),
                   MemoryKind::subscriptions),
      announcer_(front, *table_),
      own_listener_(listen(PresenceNote::to_front(front.run()))),
      common_listener_(listen(PresenceNote::to_all())) {
  const auto wake = [reactor = &reactor_, weak = std::weak_ptr(self_)] {
    reactor->mailbox().post([weak] {
      if (const auto self = weak.lock()) (*self)->on_news();
    });
  };
  table_->share(account_, wake, reactor_.after(0));
  set_max_bytes();
}

SharedPresence::~SharedPresence() {
  reactor_.timers().cancel(others_timer_);
  peers_.clear();
  table_->unshare(account_);
  schedule_reports(reactor_);
}

void SharedPresence::set_max_bytes() {
  const size_t note_bytes = std::min(front_.max_payload(), kMaxNoteBytes);
  table_->set_max_local_bytes(account_,
                              note_bytes - std::min(note_bytes, PresenceNote::kMaxHeadBytes));
}

int64_t SharedPresence::end_of_grace_ns() const {
  const RoomOptions* const rooms = account_.rooms();
  return rooms == nullptr ? 0 : reactor_.after(rooms->presence_grace_ns);
}

void SharedPresence::on_settings() { set_max_bytes(); }

void SharedPresence::on_line() {
  set_max_bytes();
  knows_others_ = false;
  for (auto& [run, peer] : peers_) peer.rooms.drop_all(end_of_grace_ns());
  peers_.clear();
  // No server has a list of all fronts, so only time can show that there is no other one. The front asks who is there, now
  // and after a tick. Without this wait, the first lists after a start or a long cut would seem complete.
  if (front_.line() == fronts::Line::up)
    reactor_.timers().arm(others_timer_, reactor_.after(front_.heartbeat_ns() / 4));
  else
    reactor_.timers().cancel(others_timer_);
  update_all();
}

void SharedPresence::on_others_known() {
  knows_others_ = true;
  const PresenceNote back{PresenceNote::Kind::back, front_.run(), ">"};
  front_.send(PresenceNote::to_all(), back.write());
  for (const fronts::OtherFront& other : front_.others().all())
    if (other.is_alive) add_peer(other.run);
  update_all();
}

void SharedPresence::on_front(const fronts::OtherFront& other) {
  if (!knows_others_) return;
  if (other.is_alive) {
    add_peer(other.run);
  } else if (const auto peer = peers_.find(other.run); peer != peers_.end()) {
    // The browsers of a front that has just stopped are reconnecting to another one.
    const bool was_silent = reactor_.now_ns() - other.heard_ns > 2 * front_.heartbeat_ns();
    peer->second.rooms.drop_all(was_silent ? 0 : end_of_grace_ns());
    peers_.erase(peer);
  }
  update_all();
}

// The rooms of a known front stay until its answers replace them.
void SharedPresence::add_peer(const std::string& run) {
  Peers::value_type& peer = *peers_.try_emplace(run, *table_, account_, peer_charge_).first;
  peer.second.asks_by_id.clear();
  peer.second.asks.clear();
  for (const auto& [subject, interest] : interests_)
    if (interest.listener != 0) ask(peer, subject);
}

void SharedPresence::on_tick() {
  on_news();
  const int64_t now_ns = reactor_.now_ns();
  size_t asks = 0;
  for (Peers::value_type& peer : peers_) {
    asks += peer.second.asks.size();
    for (auto each = peer.second.asks.begin(); each != peer.second.asks.end(); ++each)
      if (each->second.repeat_ns <= now_ns) send_ask(peer, each);
  }
  interest_charge_.set(interests_.size() * kInterestBytes + asks * kAskBytes);
  if (now_ns >= next_check_ns_) {
    next_check_ns_ = now_ns + front_.heartbeat_ns();
    check_rooms();
  }
  if (now_ns >= next_repetition_ns_ && !peers_.empty()) {
    next_repetition_ns_ = now_ns + kRepetitionBeats * front_.heartbeat_ns();
    announcer_.repeat_numbers();
  }
}

void SharedPresence::check_rooms() {
  if (own_listener_ == 0) own_listener_ = listen(PresenceNote::to_front(front_.run()));
  if (common_listener_ == 0) common_listener_ = listen(PresenceNote::to_all());
  for (auto interest = interests_.begin(); interest != interests_.end();) {
    if (!interest->second.has_watchers) {
      interest = remove_interest(interest);
      continue;
    }
    if (interest->second.listener == 0) subscribe(*interest);
    ++interest;
  }
  const int64_t overdue_ns = reactor_.now_ns() - kUnconfirmedBeats * front_.heartbeat_ns();
  for (Peers::value_type& peer : peers_) {
    for (const std::string& room : peer.second.rooms.unconfirmed_since(overdue_ns))
      ask_after_gap(peer, room);
    if (std::optional<int64_t>& omitted_ns = peer.second.omitted_ns;
        omitted_ns && *omitted_ns < overdue_ns) {
      omitted_ns.reset();
      update_all();
    }
  }
  schedule_reports(reactor_);
}

void SharedPresence::on_news() {
  const RoomTable::News news = table_->pop_news(account_);
  for (const RoomTable::LocalChange& change : news.changes) announcer_.announce(change);
  for (const std::string& subject : news.subjects) {
    auto interest = interests_.find(subject);
    const bool has_watchers = table_->has_watchers(account_, subject);
    if (interest == interests_.end()) {
      if (has_watchers) subscribe(*interests_.try_emplace(subject).first);
      continue;
    }
    if (std::exchange(interest->second.has_watchers, has_watchers) != has_watchers)
      unwatched_ = has_watchers ? unwatched_ - 1 : unwatched_ + 1;
    if (has_watchers)
      update(*interest);
    else if (unwatched_ > kMaxUnwatched)
      remove_interest(interest);
  }
  schedule_reports(reactor_);
}

uint64_t SharedPresence::listen(const std::string& subject) {
  return front_.listen(subject,
                       [this](std::string_view, std::string_view payload) { receive(payload); });
}

void SharedPresence::subscribe(Interests::value_type& interest) {
  const std::string& subject = interest.first;
  if (subject.size() <= PresenceNote::kMaxSubjectBytes)
    interest.second.listener = listen(PresenceNote::to_room(subject));
  if (interest.second.listener != 0)
    for (Peers::value_type& peer : peers_) {
      // An open request from before the subscription would leave the changes in between unknown.
      const auto open = peer.second.asks.find(subject);
      if (open == peer.second.asks.end())
        ask(peer, subject);
      else
        send_ask(peer, open);
    }
  update(interest);
}

SharedPresence::Interests::iterator SharedPresence::remove_interest(Interests::iterator interest) {
  const std::string subject = interest->first;
  if (interest->second.listener != 0) front_.stop_listening(interest->second.listener);
  --unwatched_;
  const auto next = interests_.erase(interest);
  for (auto& [run, peer] : peers_) {
    if (const auto open = peer.asks.find(subject);
        open != peer.asks.end() && !open->second.is_for_gap)
      end_ask(peer, open);
    peer.rooms.drop(subject, [this](std::string_view room, int64_t) { return !wants(room); });
  }
  return next;
}

// Ignores the local configuration, because front-end servers are reloaded one at a time.
bool SharedPresence::wants(std::string_view room) const {
  return proto::find_colliding(interests_, room, [](const auto&) { return true; });
}

void SharedPresence::update(const Interests::value_type& interest) {
  const std::string& subject = interest.first;
  if (front_.line() != fronts::Line::up || !front_.reaches_others() ||
      interest.second.listener == 0)
    return table_->set_incomplete(account_, subject, 0);
  bool is_awaited = !knows_others_;
  for (const auto& [run, peer] : peers_) {
    if (peer.omitted_ns && proto::has_wildcard(subject))
      return table_->set_incomplete(account_, subject, 0);
    is_awaited = is_awaited || proto::find_colliding(peer.asks, subject, [&](const auto& open) {
                   return open.first == subject || open.second.is_for_gap;
                 });
  }
  if (is_awaited)
    table_->set_incomplete(account_, subject, reactor_.after(RoomTable::kPatienceNs));
  else
    table_->set_complete(account_, subject);
}

void SharedPresence::update_all() {
  for (const Interests::value_type& interest : interests_) update(interest);
  schedule_reports(reactor_);
}

void SharedPresence::update_covering(std::string_view room) {
  proto::find_colliding(interests_, room, [this](const Interests::value_type& interest) {
    update(interest);
    return false;
  });
}

void SharedPresence::receive(std::string_view payload) {
  using Kind = PresenceNote::Kind;
  const std::optional<PresenceNote> note = PresenceNote::read(payload);
  if (!note) return;
  if (note->kind == Kind::ask) return announcer_.answer(*note);
  // An unknown front is queried after its first heartbeat.
  const auto peer = peers_.find(note->front);
  if (peer == peers_.end()) return;
  if (note->kind == Kind::back) {
    add_peer(peer->first);
    return update_all();
  }
  if (note->kind == Kind::omits) {
    if (!std::exchange(peer->second.omitted_ns, reactor_.now_ns())) update_all();
    return;
  }
  if (note->kind != Kind::change)
    receive_answer(peer->second, *note);
  else if (wants(note->subject) && !peer->second.rooms.apply_change(*note, reactor_.now_ns()))
    ask_after_gap(*peer, note->subject);
  schedule_reports(reactor_);
}

// After a missing part the request stays open, and so it is repeated.
void SharedPresence::receive_answer(Peer& peer, const PresenceNote& note) {
  const auto found = peer.asks_by_id.find(note.ask);
  if (found == peer.asks_by_id.end() || found->second->second.parts != note.part) return;
  const std::string subject = found->second->first;
  Ask& open = found->second->second;
  ++open.parts;
  open.repeat_ns = reactor_.after(open.wait_ns);
  if (note.kind != PresenceNote::Kind::done) {
    if (wants(note.subject) && !peer.rooms.apply_list(note, reactor_.now_ns()))
      open.is_lacking = true;
    return;
  }
  peer.rooms.drop(subject,
                  [&open](std::string_view, int64_t heard_ns) { return heard_ns < open.sent_ns; });
  if (open.is_lacking) return;
  const bool was_for_gap = open.is_for_gap;
  end_ask(peer, found->second);
  if (was_for_gap)
    update_covering(subject);
  else if (const auto interest = interests_.find(subject); interest != interests_.end())
    update(*interest);
}

SharedPresence::Ask& SharedPresence::ask(Peers::value_type& peer, std::string_view subject) {
  const auto [open, is_new] = peer.second.asks.try_emplace(std::string(subject));
  if (is_new) send_ask(peer, open);
  return open->second;
}

void SharedPresence::send_ask(Peers::value_type& peer, Asks::iterator ask) {
  Ask& open = ask->second;
  peer.second.asks_by_id.erase(open.id);
  const int64_t beat_ns = front_.heartbeat_ns();
  const int64_t wait_ns = std::clamp(2 * open.wait_ns, beat_ns / 2, kRepetitionBeats * beat_ns);
  open = {.id = ++last_ask_,
          .sent_ns = reactor_.now_ns(),
          .repeat_ns = reactor_.after(wait_ns),
          .wait_ns = wait_ns,
          .is_for_gap = open.is_for_gap};
  peer.second.asks_by_id[open.id] = ask;
  const PresenceNote note{PresenceNote::Kind::ask, front_.run(), ask->first, open.id};
  front_.later([this, to = PresenceNote::to_front(peer.first), payload = note.write()] {
    front_.send(to, payload);
  });
}

void SharedPresence::ask_after_gap(Peers::value_type& peer, std::string_view room) {
  if (peer.second.asks.size() < interests_.size() + kMaxGapsOfPeer)
    ask(peer, room).is_for_gap = true;
  else
    proto::find_colliding(interests_, room, [&](const Interests::value_type& interest) {
      if (interest.second.listener != 0) ask(peer, interest.first).is_lacking = true;
      return false;
    });
  update_covering(room);
}

void SharedPresence::end_ask(Peer& peer, Asks::iterator ask) {
  peer.asks_by_id.erase(ask->second.id);
  peer.asks.erase(ask);
}

}  // namespace pipit::presence
