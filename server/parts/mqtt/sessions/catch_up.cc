#include "server/parts/mqtt/sessions/catch_up.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <utility>

#include "protocol/headers.h"
#include "protocol/short_hash.h"
#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/buffers/content_hash.h"
#include "server/client/js_api/ordered_reader.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/own_copy.h"
#include "server/parts/mqtt/sessions/filters.h"
#include "server/parts/mqtt/stream_queries.h"

namespace pipit::mqtt {
namespace {

struct CatchingUp {
  JsApiClient& api;
  Records& records;
  std::vector<UserStream> streams;  // not read yet
  CatchUp what;
  std::function<void(bool is_complete)> done;
  std::multiset<uint64_t> copied = {};  // existing copies: hashes of their ids, or else copy_key()
  std::deque<std::shared_ptr<StoredPublish>> missed = {};
  std::deque<size_t> copies_of_each = {};  // how many entries of `missed` each stream message made
  size_t missed_bytes = 0, storing = 0;
  std::map<std::string, uint64_t> copied_seqs = {};  // by stream
  uint64_t copied_seq = 0;                           // of the stream that is being read
  UserStream stream = {};                            // the stream being read
  size_t turn = 0;                                   // rotates among the members of each group
};
using CatchingUpRef = std::shared_ptr<CatchingUp>;

bool is_wanted(const CatchUp& what, std::string_view subject) {
  return std::ranges::any_of(
      what.patterns, [&](const std::string& pattern) { return proto::matches(pattern, subject); });
}

bool is_wanted_of(const CatchUp& what, const std::string& subjects) {
  for (const auto& [group, members] : what.groups)
    for (const CatchUp::Member& member : members)
      if (proto::collide(subjects, member.pattern)) return true;
  return std::ranges::any_of(
      what.patterns, [&](const std::string& pattern) { return proto::collide(subjects, pattern); });
}

constexpr std::string_view kStreamCopyId = "$stream ";

// `group`: empty for the copy that all other subscriptions have in common. The timestamp is part of the id, because a stream reuses
// the sequences of messages that it has lost in a failed write or a crash.
std::string id_of_stream_copy(const js::AcceptedMessage& original, std::string_view group) {
  std::string id = std::string(kStreamCopyId).append(original.stream);
  for (const int64_t number :
       {original.created_ns, static_cast<int64_t>(original.seq), original.ts_ns})
    id.append(" ").append(std::to_string(number));
  if (!group.empty()) id.append(" ").append(proto::short_hash(group));
  return id;
}

// Identifies a copy by its content, for copies that earlier releases stored without such an id.
uint64_t copy_key(std::string_view subject, std::string_view payload, std::string_view group) {
  return content_hash(group, content_key(subject, payload));
}

// Adds a copy to `missed`, unless the queues contain that copy already.
void add_copy(CatchingUp& work, const JsApiClient::Answer& message, int64_t stored_ns,
              Share share) {
  const js::AcceptedMessage original{work.stream.name, work.stream.created_ns,
                                     message.place().stream_seq, stored_ns,
                                     expiry_in_stream(work.stream, message.headers, stored_ns)};
  auto copy = work.copied.find(content_hash(id_of_stream_copy(original, share.group)));
  if (copy == work.copied.end())
    copy = work.copied.find(copy_key(message.subject, message.body, share.group));
  if (copy != work.copied.end()) return void(work.copied.erase(copy));
  // This comes second, so that the copy of an old message never counts for a new one with the same content.
  if (original.seq <= work.copied_seq) return;
  work.missed_bytes += 2 * sizeof(StoredPublish) + message.headers.size() + message.body.size();
  work.missed.push_back(copy_of_missed(message.subject, message.headers, message.body, original,
                                       stored_ns, std::move(share)));
}

void take_missed(CatchingUp& work, const JsApiClient::Answer& message) {
  // Devices store what they publish before it is acknowledged.
  if (qos_in(message.headers)) return;
  const int64_t stored_ns = message.place().ts_ns;
  const size_t before = work.missed.size();
  if (is_wanted(work.what, message.subject)) add_copy(work, message, stored_ns, {});
  ++work.turn;
  for (const auto& [group, members] : work.what.groups)
    for (size_t i = 0; i < members.size(); ++i) {
      const CatchUp::Member& member = members[(work.turn + i) % members.size()];
      if (member.since_ns > stored_ns || !proto::matches(member.pattern, message.subject) ||
          !may_read(member.permissions.get(), member.pattern, group, message.subject))
        continue;
      add_copy(work, message, stored_ns, {group, member.hash});
      break;
    }
  if (work.missed.size() > before) work.copies_of_each.push_back(work.missed.size() - before);
  if (work.copies_of_each.size() <= work.what.most) return;
  for (size_t left = work.copies_of_each.front(); left > 0; --left) work.missed.pop_front();
  work.copies_of_each.pop_front();
}

// True for the errors of a stopping server: JetStream cancels open requests, and later requests have no responder.
bool is_cut_short(const Result<void>& result) {
  return result.error().code == Errc::closed || result.error().code == Errc::no_responders;
}

// Stores in batches, because a stream rejects messages if too many wait for the disk.
void store_missed(const CatchingUpRef& work, const std::function<void()>& then) {
  constexpr size_t kAtOnce = 1024;
  work->copies_of_each.clear();
  work->missed_bytes = 0;
  if (work->missed.empty()) return then();
  work->storing = std::min(work->missed.size(), kAtOnce);
  for (size_t left = work->storing; left > 0; --left) {
    const std::shared_ptr<StoredPublish> copy = std::move(work->missed.front());
    work->missed.pop_front();
    copy->insists = false;  // nobody makes room before clients are served
    copy->done = [work, then](const Result<void>&) {
      if (--work->storing == 0) work->api.later([work, then] { store_missed(work, then); });
    };
    work->records.store(work->api, copy);
  }
}

void read_next(const CatchingUpRef& work) {
  if (work->streams.empty()) return work->done(true);
  StreamRead read{.stream = work->streams.back().name,
                  .since_unix_ns = work->what.progress.unix_ns};
  work->copied_seq = work->copied_seqs[read.stream];
  work->stream = std::move(work->streams.back());
  work->streams.pop_back();
  // Under a limit, copies cannot wait in memory until it is known which are the latest. SessionMaintenance drops the others.
  ReadPause pause;
  if (const MemoryLedger& memory = work->api.reactor().broker().memory; memory.limit() != 0)
    pause = [work, most = sizes::kMqttUnstored.within(memory.limit(), 16 << 20)](
                const std::function<void()>& go_on) {
      if (work->missed_bytes < most) return go_on();
      store_missed(work, go_on);
    };
  const auto take = [work](const JsApiClient::Answer& message) { take_missed(*work, message); };
  // Skip a stream that cannot be read this way, such as a work queue.
  const auto done = [work](const Result<void>& result) {
    if (is_cut_short(result) || cause_of(result) == js::Cause::memory_limit)
      return work->done(false);
    store_missed(work, [work] { read_next(work); });
  };
  read_stream(work->api, std::move(read), take, done, pause);
}

// A stream that was recreated, or has lost its last messages, uses its sequences again.
std::map<std::string, uint64_t> valid_positions(const JsApiClient& api,
                                                const CopyProgress& progress) {
  std::map<std::string, uint64_t> valid;
  for (const StreamPosition& now :
       stream_positions(api.reactor().broker(), api.account(), progress.unix_ns)) {
    const auto saved = std::ranges::find(progress.positions, now.stream, &StreamPosition::stream);
    if (saved != progress.positions.end() && saved->life_ns == now.life_ns &&
        saved->last_seq <= now.last_seq)
      valid[now.stream] = saved->last_seq;
  }
  return valid;
}

}  // namespace

std::shared_ptr<StoredPublish> copy_of_missed(std::string_view subject, std::string_view headers,
                                              std::string_view payload,
                                              const js::AcceptedMessage& original,
                                              int64_t stored_ns, Share share, uint8_t qos) {
  auto copy = std::make_shared<StoredPublish>();
  if (original.seq != 0) copy->id = id_of_stream_copy(original, share.group);
  std::string marked(headers);
  mark_missed(marked, stored_ns, qos);
  if (original.expires_ns != 0 && original.expires_ns != INT64_MAX)
    limit_expiry(marked, original.expires_ns / kNsPerMs);
  copy->held = own_copy(subject, {}, marked, payload);
  copy->subject = subject;
  copy->qos = qos;
  copy->insists = true;
  copy->to_queues = share.hash.empty();
  if (!copy->to_queues) copy->shares.push_back(std::move(share));
  return copy;
}

void catch_up(JsApiClient& api, Records& records, CatchUp what,
              std::function<void(bool is_complete)> done) {
  std::vector<UserStream> streams = user_streams(api.reactor().broker(), api.account());
  std::erase_if(streams, [&](const UserStream& stream) {
    return std::ranges::none_of(
        stream.subjects, [&](const std::string& subjects) { return is_wanted_of(what, subjects); });
  });
  if (streams.empty() || what.progress.unix_ns == 0) return done(true);
  const auto work = std::make_shared<CatchingUp>(
      CatchingUp{api, records, std::move(streams), std::move(what), std::move(done)});
  work->copied_seqs = valid_positions(api, work->what.progress);
  const StreamRead copies{.stream = std::string(kQueueStream),
                          .since_unix_ns = work->what.progress.unix_ns};
  const auto take = [work](const JsApiClient::Answer& message) {
    if (!missed_at(message.headers)) return;
    if (const auto id = proto::header_value(message.headers, "Nats-Msg-Id");
        id && id->starts_with(kStreamCopyId))
      return void(work->copied.insert(content_hash(*id)));
    std::string_view subject = message.subject.substr(kQueueSubjects.size());
    if (subject.starts_with(kOwnSubjects))
      subject.remove_prefix(subject.find('.', kOwnSubjects.size()) + 1);
    work->copied.insert(copy_key(subject, message.body, group_in(message.headers)));
  };
  read_stream(api, copies, take, [work](const Result<void>& result) {
    if (is_cut_short(result)) return work->done(false);
    read_next(work);
  });
}

}  // namespace pipit::mqtt
