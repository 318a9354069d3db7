#include "server/parts/mqtt/sessions/storage_move.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/parts/mqtt/mqtt_connection.h"
#include "server/parts/mqtt/own_copy.h"
#include "server/parts/mqtt/service.h"
#include "server/parts/mqtt/sessions/filters.h"
#include "server/parts/mqtt/sessions/session_permissions.h"

namespace pipit::mqtt {
namespace {

using TakeSessions = std::function<void(SessionList)>;

void on_all_reactors(MqttAccount& realm, JsApiClient& api,
                     const std::function<void(Reactor&)>& step, const std::function<void()>& then) {
  const auto visit = [owner = realm.shared_from_this(), step](Reactor& each) {
    if (!owner->is_retired(each)) step(each);
  };
  api.reactor().visit_all(visit, [home = &api.reactor(), self = api.origin(), then] {
    if (home->find(self) != nullptr) then();
  });
}

// A closed connection releases its session within a few rounds, unless a write waits for the disk.
void await_sessions(MqttAccount& realm, JsApiClient& api, const TakeSessions& then,
                    int quick_rounds = 32) {
  if (std::optional<SessionList> all = realm.sessions().take_all())
    return on_all_reactors(
        realm, api, [&realm](Reactor& each) { realm.records().pause(realm.api(each)); },
        [then, sessions = std::move(*all)] { then(sessions); });
  const auto again = [&realm, &api, then, quick_rounds] {
    await_sessions(realm, api, then, std::max(quick_rounds - 1, 0));
  };
  quick_rounds > 0 ? api.after_publishes(again) : api.in_a_second(again);
}

// From `then` until unfreeze(), only the caller changes sessions and queues.
void freeze(MqttAccount& realm, JsApiClient& api, const TakeSessions& then) {
  const auto disconnect = [&realm](Reactor& each) {
    // A stopped JetStream never answers the pending requests.
    if (realm.queues().is_kept()) realm.api(each).expire_requests();
    realm.for_each_device(each, [](MqttConnection& device) { device.leave_for_move(); });
  };
  on_all_reactors(realm, api, disconnect,
                  [&realm, &api, then] { await_sessions(realm, api, then); });
}

void unfreeze(MqttAccount& realm, JsApiClient& api, const std::function<void()>& then) {
  on_all_reactors(
      realm, api, [&realm](Reactor& each) { realm.records().resume(realm.api(each)); }, then);
}

void return_sessions(MqttAccount& realm, Reactor& reactor, const SessionList& sessions) {
  for (const auto& session : sessions) {
    if (follow_settings(*session, reactor.settings(), realm.account().name))
      session->is_unsaved = true;
    realm.sessions().park(session, reactor.now_ns());
  }
}

// The client still needs a PUBREL for each of these packet ids, but their sequences mean nothing in the new queue.
void detach_from_queue(Unfinished& rest) {
  for (const InflightMessage& flight : std::exchange(rest.unanswered, {}))
    rest.releases.push_back({.packet_id = flight.packet_id, .is_saved = true});
  for (Release& release : rest.releases) release.stream_seq = 0;
  rest.copied_seq = 0;
}

void continue_in_memory(Session& session, Queues& queues) {
  session.record_hash = session.stored_changes = 0;
  session.sent_seq = Session::kUnknownSeq;
  for (const SessionSubscription& sub : session.subscriptions) sub.after_seq = 0;
  if (!session.consumer.empty())
    queues.set_in_memory(session.consumer,
                         queue_patterns(session.client_id, queue_filters_of(session)));
  if (session.unfinished == nullptr) return;
  Unfinished& rest = *session.unfinished;
  detach_from_queue(rest);
  rest.places.clear();
  rest.moved.clear();
  for (auto& [packet_id, publish] : rest.received) publish.stored_seq = 0;
}

// Changes no session until all writes have succeeded.
class MoveToStore : public std::enable_shared_from_this<MoveToStore> {
 public:
  MoveToStore(MqttAccount& realm, JsApiClient& api, FindStored find_stored,
              std::function<void(const Result<SessionList>&)> done)
      : realm_(realm),
        queues_(realm.queues()),
        api_(api),
        find_stored_(std::move(find_stored)),
        done_(std::move(done)) {}

  void run(SessionList sessions) {
    sessions_ = std::move(sessions);
    retained_ = realm_.retained().find(">");
    std::erase_if(retained_, [](const RetainedRef& each) { return each->is_exempt; });
    queues_.be_kept();
    create_queues();
  }

 private:
  using Step = void (MoveToStore::*)();
  static constexpr size_t kBatch = 256, kListedPerTurn = 50'000;

  // Returns the callback for one write of a batch. `next` runs when the whole batch has succeeded.
  JsApiClient::Done expect(Step next) {
    ++pending_;
    return [self = shared_from_this(), next](const Result<void>& result) {
      if (!result.ok()) self->result_ = result;
      if (--self->pending_ > 0) return;
      self->batch_bytes_ = 0;
      self->result_.ok() ? (*self.*next)() : self->roll_back();
    };
  }

  bool has_room_in_batch() const {
    return pending_ < kBatch &&
           batch_bytes_ <=
               sizes::kMqttUnstored.within(api_.reactor().broker().memory.limit(), 4 << 20) / 2;
  }

  const std::string& queue_of(const Session& session) const {
    const Session* const stored = find_stored_(session);
    return stored != nullptr ? stored->consumer : session.consumer;
  }

  // The stream keeps only messages that a consumer wants, so the consumers come first.
  void create_queues() {
    for (size_t listed = 0;
         next_session_ < sessions_.size() && pending_ < kBatch && listed < kListedPerTurn;) {
      Session& session = *sessions_[next_session_++];
      if (session.consumer.empty()) continue;
      for (const Release& release : session.releases())
        queues_.memory().acknowledge(session.consumer, release.stream_seq);
      listed += queues_.memory().list(session.consumer, unwritten_);
      const auto set = [this, &session,
                        done = expect(&MoveToStore::create_queues)](const QueueStats& stats) {
        const std::string& name = queue_of(session);
        const QueueState* const old = stats.find(name);
        if (old == nullptr) created_.push_back(name);
        base_seq_ = stats.last_seq;
        queues_.set(api_, name, old, 0,
                    queue_patterns(session.client_id, queue_filters_of(session)),
                    session.subscriptions.size() > kListedFiltersMost, done);
      };
      queues_.look(api_, {queue_of(session)}, set);
    }
    if (pending_ == 0) write_messages();
  }

  void write_messages() {
    for (; !unwritten_.empty() && has_room_in_batch(); unwritten_.erase(unwritten_.begin())) {
      const proto::Message& message = *unwritten_.begin()->second;
      batch_bytes_ += weight_of(message);
      api_.write(
          std::string(kQueueSubjects).append(message.subject), message.headers(), message.body(),
          [this, old_seq = unwritten_.begin()->first, done = expect(&MoveToStore::write_messages)](
              const Result<void>& result, uint64_t seq) {
            if (result.ok()) new_seqs_[old_seq] = seq;
            done(result);
          });
    }
    if (pending_ == 0) write_retained();
  }

  // A message that changes meanwhile is written again after unfreeze().
  void write_retained() {
    for (; !retained_.empty() && has_room_in_batch(); retained_.pop_back()) {
      const proto::Message& message = retained_.back()->held.message;
      batch_bytes_ += weight_of(message);
      api_.write(std::string(Records::kRetained).append(message.subject),
                 realm_.records().retained_headers(message.subject, message, retained_.back()->qos),
                 message.body(),
                 [done = expect(&MoveToStore::write_retained)](const Result<void>& result,
                                                               uint64_t) { done(result); });
    }
    if (pending_ > 0) return;
    next_session_ = 0;
    commit();
  }

  void commit() {
    for (size_t i = 0; i < kBatch && next_session_ < sessions_.size(); ++i)
      continue_in_store(*sessions_[next_session_++]);
    const auto self = shared_from_this();
    if (next_session_ < sessions_.size()) return api_.later([self] { self->commit(); });
    unfreeze(realm_, api_, [self] { self->done_(self->sessions_); });
  }

  // The stream sequence of the last moved message up to `old_seq`.
  uint64_t new_seq_of(uint64_t old_seq) const {
    const auto after = new_seqs_.upper_bound(old_seq);
    return after == new_seqs_.begin() ? base_seq_ : std::prev(after)->second;
  }

  void continue_in_store(Session& session) {
    MovedRange range{base_seq_ + 1,
                     new_seq_of(queues_.memory().first_unsent(session.consumer) - 1)};
    const QueueStats stats = queues_.memory().look({session.consumer});
    for (const QueueState& queue : stats.queues)
      for (const QueueState::Sent& sent : queue.unacknowledged) {
        range.unacknowledged.push_back(static_cast<int64_t>(new_seq_of(sent.stream_seq)));
        range.packet_ids.push_back(SendWindow::packet_id_of(sent.stream_seq));
      }
    if (Unfinished* const rest = session.unfinished.get()) {
      std::erase_if(rest->unanswered, [&range](const InflightMessage& flight) {
        return std::ranges::count(range.packet_ids, flight.packet_id) > 0;
      });
      detach_from_queue(*rest);
    }
    session.sent_seq = Session::kUnknownSeq;
    if (session.consumer.empty()) return;
    for (const SessionSubscription& sub : session.subscriptions)
      sub.after_seq = new_seq_of(sub.after_seq);
    queues_.drop_from_memory(session.consumer);
    if (const Session* const stored = find_stored_(session)) inherit_backlog(session, *stored);
    if (range.last_seq >= range.first_seq)
      session.make_unfinished().moved.push_back(std::move(range));
  }

  static void inherit_backlog(Session& session, const Session& stored) {
    session.consumer = stored.consumer;
    for (const SessionSubscription& former : stored.subscriptions) {
      const auto sub = session.subscriptions.find(former.filter);
      if (!former.by_queue || sub == session.subscriptions.end()) continue;
      sub->after_seq = former.after_seq;
      sub->since_ns = former.since_ns;
    }
    if (stored.unfinished == nullptr) return;
    session.make_unfinished().places = stored.unfinished->places;
    session.make_unfinished().moved = stored.unfinished->moved;
  }

  // Deletes the written messages, so that a retry does not queue them twice. Deleting a consumer also deletes its messages.
  void roll_back() {
    const auto self = shared_from_this();
    const auto next = [self](const Result<void>&) {
      if (--self->pending_ == 0) self->roll_back();
    };
    for (; !created_.empty() && pending_ < kBatch; created_.pop_back(), ++pending_)
      queues_.drop(api_, created_.back(), next);
    if (pending_ > 0) return;
    if (queue_names(api_.reactor().broker(), api_.account()).empty()) new_seqs_.clear();
    for (; !new_seqs_.empty() && pending_ < kBatch; new_seqs_.erase(new_seqs_.begin()), ++pending_)
      api_.call(js::api::delete_message(kQueueStream, new_seqs_.begin()->second), next);
    if (pending_ > 0) return;
    queues_.be_kept(false);
    return_sessions(realm_, api_.reactor(), sessions_);
    unfreeze(realm_, api_, [self] { self->done_(self->result_.error()); });
  }

  MqttAccount& realm_;
  Queues& queues_;
  JsApiClient& api_;
  const FindStored find_stored_;
  const std::function<void(const Result<SessionList>&)> done_;
  SessionList sessions_;
  std::vector<RetainedRef> retained_;                    // not written yet
  std::map<uint64_t, const proto::Message*> unwritten_;  // by their sequence in memory
  std::map<uint64_t, uint64_t> new_seqs_;                // by the sequence in memory
  std::vector<std::string> created_;                     // consumers
  uint64_t base_seq_ = 0;                                // the end of $MQTT_msgs before the move
  size_t next_session_ = 0, pending_ = 0, batch_bytes_ = 0;
  Result<void> result_;
};

}  // namespace

void move_to_store(MqttAccount& realm, JsApiClient& api, FindStored find_stored,
                   std::function<void(const Result<SessionList>&)> done) {
  const auto move =
      std::make_shared<MoveToStore>(realm, api, std::move(find_stored), std::move(done));
  freeze(realm, api, [move](SessionList sessions) { move->run(std::move(sessions)); });
}

void move_to_memory(MqttAccount& realm, JsApiClient& api, const std::function<void()>& done) {
  freeze(realm, api, [&realm, &api, done](const SessionList& sessions) {
    realm.queues().be_kept(false);
    realm.queues().pause(false);
    for (const auto& session : sessions) continue_in_memory(*session, realm.queues());
    return_sessions(realm, api.reactor(), sessions);
    unfreeze(realm, api, done);
  });
}

}  // namespace pipit::mqtt
