#include "server/parts/mqtt/sessions/load.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/mqtt/own_streams.h"
#include "protocol/short_hash.h"
#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/ordered_reader.h"
#include "server/client/js_api/stream_records.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/own_copy.h"
#include "server/parts/mqtt/peers/peer_session.h"
#include "server/parts/mqtt/service.h"
#include "server/parts/mqtt/sessions/filters.h"
#include "server/parts/mqtt/sessions/nats_records.h"
#include "server/parts/mqtt/sessions/nats_streams.h"
#include "server/parts/mqtt/sessions/old_progress.h"
#include "server/parts/mqtt/sessions/open_session.h"
#include "server/parts/mqtt/sessions/session_permissions.h"
#include "server/parts/mqtt/sessions/session_record.h"
#include "server/parts/mqtt/sessions/storage_move.h"
#include "server/parts/mqtt/stream_queries.h"
#include "transport/loop.h"

namespace pipit::mqtt {
namespace {

constexpr size_t kSessions = 0, kReceivedMessages = 2, kReadAtStart = 3;

std::string stream_json(const OwnStream& stream, uint64_t first_seq) {
  StreamConfig config{.name = std::string(stream.name), .subjects = {std::string(stream.subjects)}};
  if (stream.by_interest) {
    config.retention = Retention::interest;
    config.max_consumers = kMaxSessionConsumers;
  } else {
    config.max_msgs_per_subject = 1;
  }
  if (first_seq != 0) config.more = "\"first_seq\":" + std::to_string(first_seq);
  return write_stream_config(config);
}

void create_streams_from(size_t which, JsApiClient& api, const JsApiClient::Done& done) {
  if (which == std::size(kOwnStreams)) return done({});
  const std::string_view name = kOwnStreams[which].name;
  if (stream_exists(api.reactor().broker(), api.account().name, name))
    return create_streams_from(which + 1, api, done);
  create_stream(api, name, 0, [which, &api, done](const Result<void>& result) {
    result.ok() ? create_streams_from(which + 1, api, done) : done(result);
  });
}

class Loader : public std::enable_shared_from_this<Loader> {
 public:
  Loader(MqttAccount& realm, Reactor& reactor, const MemoryState& memory, LoadDone done)
      : realm_(realm),
        reactor_(reactor),
        broker_(reactor.broker()),
        api_(realm.api(reactor)),
        memory_(memory),
        done_(std::move(done)),
        had_streams_(missing_stream(broker_, api_.account()).empty()) {}

  void begin(const Result<void>& created) {
    // Clients that were served from memory would get confirmations for data that is not stored.
    lacks_streams_ = !memory_.is_in_use && is_disk_fault(created) &&
                     !stream_exists(broker_, api_.account().name, kQueueStream);
    if (!created.ok() && !lacks_streams_) return not_created(created);
    if (!had_streams_ && !memory_.is_in_use) unstored_ = realm_.retained().find(">");
    if (lacks_streams_) return read(0);
    convert_nats_streams(api_, realm_.records(), [self = shared_from_this()] { self->read(0); });
  }

 private:
  // The record of a message in $MQTT_qos2in.
  struct ReceivedRecord {
    std::string subject;
    int64_t stored_ns = 0;
    bool is_outdated = false;  // it does not name all copies, or nats-server has written it
  };

  void not_created(const Result<void>& result) {
    const bool has_queues = stream_exists(broker_, api_.account().name, kQueueStream);
    if (has_queues || is_busy_fault(result))
      return fail("the $MQTT streams cannot be created: " + result.error().text);
    set_failure({});
    done_({Loaded::refused, result.error().text, false, has_reached_limit(api_, result)});
  }

  void set_failure(const std::string& why) {
    broker_.incidents.set_failure("MQTT clients of account " + api_.account().name + " are refused",
                                  why);
  }

  void fail(const std::string& why) {
    if (memory_.is_in_use) return done_({Loaded::refused, why});
    set_failure(why);
    broker_.log.line(LogLevel::error, "MQTT clients of account " + api_.account().name +
                                          " are refused for now: " + why);
    done_({});
  }

  void read(size_t which) {
    if (which == kReadAtStart) return read_pubrels();
    if (lacks_streams_ && !stream_exists(broker_, api_.account().name, kOwnStreams[which].name))
      return read(which + 1);
    read_all(
        {.stream = std::string(kOwnStreams[which].name),
         .filter = std::string(kOwnStreams[which].subjects),
         .last_of_subject = true},
        [this, which](const auto& message) { take(which, message); },
        [this, which] { read(which + 1); });
  }

  void read_pubrels() {
    has_pubrels_ = stream_exists(broker_, api_.account().name, kPubrelStream);
    if (!has_pubrels_) return find_copies();
    read_all(
        {std::string(kPubrelStream)}, [this](const auto& message) { take_pubrel(message); },
        [this] { find_copies(); });
  }

  void read_all(const StreamRead& what, TakeMessage each, const std::function<void()>& then) {
    const auto done = [self = shared_from_this(), name = what.stream, then](const auto& result) {
      if (result.ok()) return then();
      if (result.error().code == Errc::closed && !self->memory_.is_in_use) return self->done_({});
      self->fail(name + " cannot be read: " + result.error().text);
    };
    read_stream(api_, what, std::move(each), done);
  }

  void take_pubrel(const JsApiClient::Answer& message) {
    const uint16_t packet_id = packet_id_to_release(message.headers);
    if (packet_id == 0 || !message.subject.starts_with(kPubrelSubjects))
      return take_unknown(message);
    pubrels_.emplace(message.subject.substr(kPubrelSubjects.size()), packet_id);
  }

  void take_unknown(const JsApiClient::Answer& message) {
    has_unknown_ = true;
    log_unknown_record(api_, message.subject, message.place().stream_seq);
  }

  void take(size_t which, const JsApiClient::Answer& message) {
    if (which == kSessions) return take_session(message);
    if (which == kReceivedMessages) return take_received(message);
    if (memory_.has_all_retained && message.subject.starts_with(Records::kRetained)) {
      if (realm_.retained().find(message.subject.substr(Records::kRetained.size())).empty())
        markers_.push_back(message.place().stream_seq);
      return;
    }
    const Retained::Kept kept =
        realm_.records().take_retained(message.subject, message.headers, message.body,
                                       {INT64_MAX, INT64_MAX, Retained::Memory::stored,
                                        /*is_exempt=*/false, /*is_older=*/memory_.is_in_use});
    if (kept == Retained::Kept::refused && !read_retained_record(message.headers, message.body))
      return log_unknown_record(api_, message.subject, message.place().stream_seq);
    if (kept == Retained::Kept::refused) retained_log_.add(message);
    if (kept == Retained::Kept::no_memory) ++unloaded_;
  }

  void take_session(const JsApiClient::Answer& message) {
    std::string_view name = message.subject.substr(kSessionSubjects.size());
    if (message.subject == kOldProgressSubject) {
      old_progress_ = {std::string(message.body), message.place().ts_ns};
    } else if (name.ends_with(Records::kReleasedToken)) {
      name.remove_suffix(Records::kReleasedToken.size());
      releases_.emplace(name, message.body);
    } else if (name.ends_with(kPositionToken)) {
      name.remove_suffix(kPositionToken.size());
      const auto numbers = numbers_in(message.body);
      realm_.peer_queues().load_position(std::string(name), {numbers[0], numbers[1]});
    } else if (name.ends_with(kWillToken)) {
      if (std::optional<WillRecord> record = read_will_record(message.body))
        wills_.push_back(std::move(*record));
      else
        log_unknown_record(api_, message.subject, message.place().stream_seq);
    } else if (const std::string_view owner = owner_of_change(message.subject); !owner.empty()) {
      // A change that precedes its session's record is already included in that record.
      changed_.emplace(owner);
      if (const auto found = sessions_.find(owner); found != sessions_.end())
        has_unknown_ |= !apply_session_change(message.body, *found->second);
    } else if (auto session = read_session_record(message.body)) {
      const std::string hash = proto::short_hash(session->client_id);
      if (WillMessage* const will = session->will()) {
        // The system's clock may have been set back.
        const int64_t now_ns = net::Loop::unix_ns();
        will->due_ns = reactor_.now_ns() - now_ns +
                       std::clamp(will->due_unix_ns, now_ns, now_ns + will->delay_s * kNsPerSecond);
      }
      // A nats-server with a domain wrote this record. From now on, its subject has only the hash.
      if (name != hash) aliens_.push_back(message.place().stream_seq);
      if (name != hash) session->record_hash = 0;
      charge_.add(static_cast<size_t>(weight_of(*session)));
      if (name == hash || !sessions_.contains(hash))
        sessions_[hash] = std::make_shared<Session>(std::move(*session));
    } else {
      take_unknown(message);
    }
  }

  // $MQTT.qos2.in.<hash>.<packet id>; nats-server has the client id instead of the hash.
  void take_received(const JsApiClient::Answer& message) {
    const std::string_view name = message.subject.substr(Records::kReceived.size());
    const size_t dot = name.rfind('.');
    auto session = sessions_.find(name.substr(0, dot));
    const bool is_theirs = session == sessions_.end();
    if (is_theirs) session = sessions_.find(proto::short_hash(name.substr(0, dot)));
    uint16_t packet_id = 0;
    if (dot != name.npos)
      std::from_chars(name.data() + dot + 1, name.data() + name.size(), packet_id);
    const uint64_t seq = message.place().stream_seq;
    std::string headers = own_received_headers(message.headers);
    const std::string subject(proto::header_value(headers, "Nmqtt-Subject").value_or(""));
    if (packet_id == 0 || subject.empty()) log_unknown_record(api_, message.subject, seq);
    if (session == sessions_.end() || packet_id == 0 || subject.empty())
      return unowned_.push_back(seq);
    // Its record is written again under the hash, where later ones replace it.
    if (is_theirs) their_received_.push_back(seq);
    proto::remove_header(headers, "Nmqtt-Subject");
    ReceivedPublish received;
    take_copies(proto::header_value(headers, Records::kQueuedCopies).value_or(""), received);
    proto::remove_header(headers, Records::kQueuedCopies);
    const std::string reply = restore_headers(headers);
    received.held = own_copy(subject, reply, headers, message.body);
    received.retain = is_marked_retained(headers);
    received.stored_seq = seq;
    received.count_for(realm_.absent_owner());
    session->second->make_unfinished().received.insert_or_assign(packet_id, std::move(received));
    session->second->has_side_records = true;
    unreleased_[&session->second->make_unfinished().received[packet_id]] = {
        Records::received_subject(session->second->client_id, packet_id), message.place().ts_ns,
        is_theirs};
  }

  static void take_copies(std::string_view names, ReceivedPublish& received) {
    while (!names.empty()) {
      const std::string_view name = names.substr(0, names.find(' '));
      names.remove_prefix(std::min(names.size(), name.size() + 1));
      if (name == Records::kCommonCopy)
        received.is_queued = true;
      else if (name == Records::kStreamCopy)
        received.is_in_stream = true;
      else if (name == Records::kAllCopies)
        received.stage = ReceivedPublish::Stage::copied;
      else
        received.shares.push_back({std::string(name), {}, false});
    }
  }

  // The server may have stopped after queueing a message, but before deleting it from $MQTT_qos2in.
  // The queues still hold those copies (handovers.h), but the publisher may return long after they
  // are consumed. So the message's record has to list them.
  void find_copies() {
    if (const std::string fault = fault_of_queues(broker_, api_.account()); !fault.empty())
      return fail(fault);
    if (unreleased_.empty()) return move_memory();
    const auto self = shared_from_this();
    look_at_queued_ids(
        broker_, api_.account(), [self](const HasQueuedId& has_id) { self->note_copies(has_id); },
        [self, api = api_.origin()](const std::string& fault) {
          if (self->reactor_.find(api) != nullptr)
            fault.empty() ? self->move_memory() : self->fail(fault);
        });
  }

  // Runs on a worker thread. Nothing else uses the sessions meanwhile.
  void note_copies(const HasQueuedId& has_id) {
    std::set<std::string> groups;
    for (const auto& [hash, session] : sessions_)
      for (const QueueFilter& wish : queue_filters_of(*session))
        if (!wish.group.empty())  // earlier releases have named a copy by its queue
          groups.insert({wish.group, std::string(router::queue_of(wish.group))});
    const std::string scope = scope_of_received(broker_, realm_.account());
    for (auto& [received, record] : unreleased_) {
      const uint64_t seq = received->stored_seq;
      const std::string_view headers = received->held.message.headers();
      if (!received->is_queued && has_id(headers, Records::id_of_copy(seq, {}), record.stored_ns))
        received->is_queued = record.is_outdated = true;
      if (!received->is_in_stream &&
          (has_id(headers, Records::id_of_outbox_copy(seq), record.stored_ns) ||
           has_id(headers, Records::id_of_acked_copy(seq, scope), record.stored_ns)))
        received->is_in_stream = record.is_outdated = true;
      for (const std::string& group : groups) {
        if (!has_id(headers, Records::id_of_copy(seq, group), record.stored_ns)) continue;
        received->shares.push_back({group, {}, false});
        record.is_outdated = true;
      }
    }
  }

  void move_memory() {
    if (!memory_.is_in_use) return mend();
    const auto find_stored = [this](const Session& session) -> const Session* {
      const auto found = sessions_.find(proto::short_hash(session.client_id));
      if (found == sessions_.end() || found->second->consumer.empty()) return nullptr;
      const bool has_ended =
          memory_.left_store_ns != 0 && found->second->consumer != session.consumer;
      return has_ended ? nullptr : found->second.get();
    };
    move_to_store(
        realm_, api_, find_stored, [self = shared_from_this()](const Result<SessionList>& moved) {
          if (!moved)
            return self->done_({Loaded::not_moved, moved.error().text, self->unloaded_ == 0,
                                has_reached_limit(self->api_, moved.error())});
          self->merge(moved.value());
          self->mend();
        });
  }

  // The sessions from memory replace the stored ones of the same clients.
  void merge(const SessionList& moved) {
    auto stored = std::exchange(sessions_, {});
    for (const auto& session : moved) {
      const std::string hash = proto::short_hash(session->client_id);
      sessions_[hash] = session;
      if (releases_.erase(hash) > 0 || !session->releases().empty()) save_releases(*session);
      if (session->unfinished == nullptr) continue;
      for (auto& [packet_id, received] : session->unfinished->received) {
        session->has_side_records = true;
        unreleased_[&received] = {Records::received_subject(session->client_id, packet_id), 0,
                                  true};
      }
    }
    for (const auto& [hash, session] : stored) {
      if (memory_.left_store_ns == 0 && !realm_.sessions().contains(session->client_id)) {
        sessions_[hash] = session;
        continue;
      }
      for (auto& [packet_id, received] : session->make_unfinished().received) {
        unreleased_.erase(&received);
        unowned_.push_back(std::exchange(received.stored_seq, 0));
      }
      if (sessions_.contains(hash)) continue;
      session->has_side_records = true;
      realm_.records().drop_session(api_, *session, expect_write());
    }
  }

  // copy_missed() waits for the returned callback.
  JsApiClient::Done expect_write() {
    ++saving_;
    return [self = shared_from_this()](const Result<void>& result) {
      self->has_unsaved_ |= !result.ok();
      if (--self->saving_ == 0) self->copy_missed();
    };
  }

  void save_releases(Session& session) {
    session.has_side_records = true;
    realm_.records().save_releases(api_, session.client_id, session.make_unfinished().releases,
                                   expect_write());
  }

  // The new record replaces the old one. If there is no room for it, the session knows the copies until the server ends.
  void save_copies(ReceivedPublish& received, const std::string& subject) {
    std::string names(received.is_queued ? Records::kCommonCopy : std::string_view());
    if (received.is_in_stream) names.append(names.empty() ? "" : " ").append(Records::kStreamCopy);
    for (const Share& share : received.shares)
      names.append(names.empty() ? "" : " ").append(share.group);
    if (received.stage == ReceivedPublish::Stage::copied) names = Records::kAllCopies;
    const proto::Message& message = received.held.message;
    ++saving_;
    api_.write(subject, Records::received_headers(message, names), message.body(),
               [self = shared_from_this(), &received](const Result<void>& result, uint64_t seq) {
                 if (result.ok()) received.stored_seq = seq;
                 self->has_unsaved_ |= !result.ok();
                 if (--self->saving_ == 0) self->copy_missed();
               });
  }

  // The PUBREL packets that nats-server owes the client become releases without a message.
  void inherit_pubrels(const std::string& hash, Session& session) {
    const size_t known = session.releases().size();
    for (auto at = pubrels_.lower_bound({hash, 0}); at != pubrels_.end() && at->first == hash; ++at)
      if (std::ranges::count(session.releases(), at->second, &Release::packet_id) == 0)
        session.make_unfinished().releases.push_back({.packet_id = at->second, .is_saved = true});
    if (session.releases().size() != known) save_releases(session);
  }

  // An imported session already has a queue if only the write of its new record failed. That queue
  // has the more recent position.
  void adopt_queues(const std::vector<std::string>& queues) {
    for (const std::string& queue : queues)
      if (const auto found = sessions_.find(Queues::hash_in(queue));
          found != sessions_.end() && !found->second->inherited().empty() &&
          Queues::is_new_name(queue))
        found->second->consumer = queue;
  }

  // Each session gets its queue back before a message can be published.
  void mend() {
    // If sessions have had queues, $MQTT_msgs was deleted, and SessionMaintenance recreates it.
    const auto has_queue = [](const auto& each) { return !each.second->consumer.empty(); };
    realm_.queues().set_lacks_streams(lacks_streams_ && std::ranges::none_of(sessions_, has_queue));
    realm_.queues().be_kept();
    realm_.retained_log().load(std::move(retained_log_), memory_.is_in_use);
    if (unloaded_ > 0)
      broker_.log.line(LogLevel::warning, "MQTT: " + std::to_string(unloaded_) +
                                              " retained messages of account " +
                                              api_.account().name +
                                              " stay on the disk, and no subscriber gets them: "
                                              "memory_limit leaves no room for them");
    for (const RetainedRef& retained : std::exchange(unstored_, {}))
      if (const std::string_view subject = retained->held.message.subject;
          !subject.starts_with("$SYS.broker."))
        realm_.records().rewrite_retained(api_, std::string(subject));
    const std::vector<std::string> queues = queue_names(broker_, api_.account());
    adopt_queues(queues);
    drop_leftovers(queues);
    for (const auto& [hash, session] : sessions_) {
      if (const auto text = releases_.find(hash); text != releases_.end()) {
        session->make_unfinished().releases = Records::read_releases(text->second);
        session->has_side_records = true;
      }
      inherit_pubrels(hash, *session);
      session->stored_changes = changed_.contains(hash) ? 1 : 0;
      const bool has_new_permissions =
          follow_settings(*session, reactor_.settings(), api_.account().name) &&
          hash_of_record(*session) != session->record_hash;
      realm_.upkeep().seats().be_present(*session, nullptr);
      QueueFilters wishes = queue_filters_of(*session);
      const bool is_whole = !has_new_permissions && session->record_hash != 0 &&
                            session->stored_changes == 0 && session->inherited().empty() &&
                            is_queue_ready(*session, wishes);
      realm_.upkeep().collect(*session, session->collected, wishes, nullptr);
      session->collected = std::move(wishes);
      if (is_whole) continue;
      ++saving_;
      std::make_shared<OpenSession>(realm_, reactor_, Origin(), session)
          ->save([self = shared_from_this(), loaded = session](const OpenSession::Saved& saved) {
            if (!saved.queue_result.ok()) self->suspend_seats(*loaded);
            self->has_unsaved_ |= !saved.queue_result.ok() || !saved.record_result.ok();
            if (--self->saving_ == 0) self->copy_missed();
          });
    }
    for (const auto& [received, record] : std::exchange(unreleased_, {}))
      if (record.is_outdated) save_copies(*received, record.subject);
    if (saving_ == 0) copy_missed();
  }

  // A save changes the queue before the record, so an unfinished one leaves a queue that lacks some of the record's filters.
  bool is_queue_ready(const Session& session, const QueueFilters& wishes) const {
    const std::vector<std::string> stored =
        stored_patterns(broker_, api_.account(), session.consumer);
    if (stored.size() == 1 && stored.front() == ">") return false;  // it may have to be narrowed
    return covers_all(stored, queue_patterns(session.client_id, wishes));
  }

  static bool covers_all(const std::vector<std::string>& stored,
                         const std::vector<std::string>& patterns) {
    return std::ranges::all_of(patterns, [&stored](const std::string& wanted) {
      const auto covers = [&](const std::string& each) { return proto::is_subset(wanted, each); };
      return std::ranges::binary_search(stored, wanted) || std::ranges::any_of(stored, covers);
    });
  }

  // The stream would confirm and discard the group's messages for a seat that no queue covers.
  void suspend_seats(const Session& session) {
    const std::vector<std::string> stored =
        stored_patterns(broker_, api_.account(), session.consumer);
    for (const QueueFilter& wish : session.collected)
      if (!wish.group.empty() && !covers_all(stored, queue_patterns(session.client_id, {wish})))
        realm_.upkeep().seats().set_has_queue(wish, session.client_id, false);
  }

  void drop_leftovers(const std::vector<std::string>& queues) {
    for (const uint64_t seq : markers_) Records::drop_marker(api_, seq);
    // A missing or unreadable session record may still refer to the remaining entries.
    if (!had_streams_ || has_unknown_) return;
    for (const uint64_t seq : unowned_) Records::drop_received(api_, seq, nullptr);
    for (const std::string& hash : changed_)
      if (!sessions_.contains(hash)) Records::drop_changes(api_, hash, nullptr);
    std::set<std::string_view> named;
    for (const auto& [hash, session] : sessions_) {
      named.insert(session->consumer);
      named.insert(session->inherited().begin(), session->inherited().end());
    }
    for (const std::string& queue : queues)
      if (is_queue_name(queue) && !named.contains(queue))
        realm_.queues().drop(api_, queue, nullptr);
  }

  // Pipit's own records have replaced those of nats-server.
  void drop_their_records() {
    for (const uint64_t seq : aliens_)
      api_.call(js::api::delete_message(kSessionStream, seq, /*erase=*/true), nullptr);
    for (const uint64_t seq : their_received_) Records::drop_received(api_, seq, nullptr);
    if (has_pubrels_) api_.call(js::api::delete_stream(kPubrelStream), nullptr);
  }

  // Runs before any client is served, so that the missed messages precede new ones.
  void copy_missed() {
    if (!has_unsaved_) drop_their_records();
    if (old_progress_)
      for (const auto& [hash, session] : sessions_)
        for (const QueueFilter& wish : session->collected)
          old_progress_->patterns.insert(wish.pattern);
    NotedCopies* const copies = realm_.upkeep().noted_copies();
    if (copies == nullptr) return;  // the server stops, or the account was removed
    copies->catch_up(old_progress_, [self = shared_from_this()] {
      for (WillRecord& each : self->wills_)
        each.will.ticket = self->realm_.upkeep().wills().adopt(each.client_id);
      self->settle_wills();
    });
  }

  // A crash has ended the connections of these wills. Clients still wait, so a will precedes its device's next messages.
  void settle_wills() {
    constexpr size_t kWillsAtOnce = 128;
    if (wills_.empty()) return finish();
    for (size_t i = 0; i < kWillsAtOnce && !wills_.empty(); ++i, wills_.pop_back())
      settle_will(wills_.back().client_id, std::move(wills_.back().will));
    api_.after_publishes([self = shared_from_this()] { self->settle_wills(); });
  }

  void settle_will(const std::string& client_id, WillMessage will) {
    const auto found = sessions_.find(proto::short_hash(client_id));
    Session* const session = found == sessions_.end() ? nullptr : found->second.get();
    // Clients that were served from memory have come and gone since. A will in the session's record is the same one, with its date.
    if (memory_.is_in_use || (session != nullptr && session->will() != nullptr))
      return realm_.upkeep().wills().release(client_id, will.ticket);
    if (will.delay_s == 0 || session == nullptr)
      return realm_.publish_will(api_, client_id, std::move(will), RetainedStamp::Rank::late);
    const int64_t delay_ns = will.delay_s * kNsPerSecond;
    will.due_ns = reactor_.now_ns() + delay_ns;
    will.due_unix_ns = net::Loop::unix_ns() + delay_ns;
    session->make_unfinished().will = std::make_unique<WillMessage>(std::move(will));
    session->is_unsaved = true;
  }

  void finish() {
    charge_ = {};
    for (const auto& [hash, session] : std::exchange(sessions_, {}))
      realm_.sessions().park(session, reactor_.now_ns());
    if (memory_.is_in_use) realm_.upkeep().wills().store_again();
    warn_of_excess();
    set_failure({});
    done_({Loaded::kept, {}, unloaded_ == 0});
  }

  // A session that is not loaded would miss messages, so all sessions are loaded even if they
  // exceed the memory limit.
  void warn_of_excess() {
    const MemoryOwner& absent = *realm_.absent_owner();
    const size_t sessions = realm_.sessions().counts().absent;
    if (sessions == 0 || absent.may_grow(1)) return;
    broker_.log.line(
        LogLevel::warning,
        "MQTT: " + std::to_string(sessions) +
            " stored sessions are loaded, and new ones are refused: " + absent.refuse(1));
  }

  MqttAccount& realm_;
  Reactor& reactor_;
  Broker& broker_;
  JsApiClient& api_;
  const MemoryState memory_;
  const LoadDone done_;
  const bool had_streams_;
  bool lacks_streams_ = false;  // a disk error has prevented their creation
  MemoryCharge charge_{realm_.absent_owner(), MemoryKind::mqtt};           // of `sessions_`
  std::map<std::string, std::shared_ptr<Session>, std::less<>> sessions_;  // by hash
  std::map<std::string, std::string> releases_;            // by hash, as Records writes them
  std::set<std::string> changed_;                          // the hashes that changes name
  std::map<ReceivedPublish*, ReceivedRecord> unreleased_;  // of `sessions_`
  // The sequences to delete from $MQTT_rmsgs, $MQTT_qos2in and $MQTT_sess.
  std::vector<uint64_t> markers_, unowned_, aliens_, their_received_;
  std::set<std::pair<std::string, uint16_t>> pubrels_;  // hash and packet id
  bool has_pubrels_ = false;                            // kPubrelStream exists
  std::vector<RetainedRef> unstored_;                   // set before the streams were created
  RetainedLog::Stored retained_log_;
  std::optional<OldProgress> old_progress_;
  std::vector<WillRecord> wills_;  // of clients that were connected
  size_t saving_ = 0;
  size_t unloaded_ = 0;                             // retained messages
  bool has_unknown_ = false, has_unsaved_ = false;  // records
};

}  // namespace

std::string_view missing_stream(const Broker& broker, const Account& account) {
  if (!has_streams(broker, account.name)) return {};
  for (size_t which = std::size(kOwnStreams); which-- > 0;)
    if (!stream_exists(broker, account.name, kOwnStreams[which].name))
      return kOwnStreams[which].name;
  return {};
}

void create_stream(JsApiClient& api, std::string_view name, uint64_t first_seq,
                   JsApiClient::Done done) {
  const OwnStream& stream = *std::ranges::find(kOwnStreams, name, &OwnStream::name);
  api.call(js::api::create_stream(name, stream_json(stream, first_seq)), std::move(done));
}

void create_missing_streams(JsApiClient& api, const JsApiClient::Done& done) {
  create_streams_from(0, api, done);
}

bool is_disk_fault(const Result<void>& created) {
  const js::Cause cause = cause_of(created);
  return cause == js::Cause::full_disk || cause == js::Cause::disk_error;
}

bool is_busy_fault(const Result<void>& created) {
  return may_pass(created) && !is_lack_of_room(created);
}

void load_realm(MqttAccount& realm, Reactor& reactor, const MemoryState& memory, LoadDone done) {
  const auto loader = std::make_shared<Loader>(realm, reactor, memory, std::move(done));
  create_missing_streams(realm.api(reactor),
                         [loader](const Result<void>& created) { loader->begin(created); });
}

}  // namespace pipit::mqtt
