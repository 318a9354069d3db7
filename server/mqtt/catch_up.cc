#include "server/mqtt/catch_up.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <utility>

#include "protocol/headers.h"
#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/mqtt/message_headers.h"
#include "server/mqtt/own_copy.h"
#include "server/mqtt/stream_look.h"
#include "server/mqtt/stream_reader.h"

namespace pipit::mqtt {
namespace {

struct CatchingUp {
  StreamPort& port;
  Records& records;
  std::vector<UserStream> streams;  // that are still to be read
  CatchUp what;
  std::function<void()> done;
  std::multiset<size_t> copied = {};  // what copies there are, as content_key()
  std::deque<std::shared_ptr<StoredPublish>> missed = {};
  size_t storing = 0;
};
using CatchingUpRef = std::shared_ptr<CatchingUp>;

bool is_wanted(const CatchUp& what, std::string_view subject) {
  return std::ranges::any_of(
      what.patterns, [&](const std::string& pattern) { return proto::matches(pattern, subject); });
}

void read_next(const CatchingUpRef& work);

// Some at a time: a stream refuses messages if too many wait for the disk.
void store_missed(const CatchingUpRef& work) {
  constexpr size_t kAtOnce = 1024;
  if (work->missed.empty()) return read_next(work);
  work->storing = std::min(work->missed.size(), kAtOnce);
  for (size_t left = work->storing; left > 0; --left) {
    const std::shared_ptr<StoredPublish> copy = std::move(work->missed.front());
    work->missed.pop_front();
    copy->insists = false;  // nobody makes room before clients are served
    copy->done = [work](const std::string&) {
      if (--work->storing == 0) work->port.later([work] { store_missed(work); });
    };
    work->records.store(work->port, copy);
  }
}

void read_next(const CatchingUpRef& work) {
  if (work->streams.empty()) return work->done();
  StreamRead read;
  read.stream = work->streams.back().name;
  read.since_unix_ns = work->what.since_unix_ns;
  work->streams.pop_back();
  const auto take = [work](const StreamPort::Answer& message) {
    // Devices store what they publish before it is acknowledged.
    if (qos_in(message.headers) || !is_wanted(work->what, message.subject)) return;
    if (const auto copy = work->copied.find(content_key(message.subject, message.body));
        copy != work->copied.end()) {
      work->copied.erase(copy);
      return;
    }
    work->missed.push_back(copy_of_missed(message.subject, message.headers, message.body,
                                          place_of(message.reply).ts_ns));
    if (work->missed.size() > work->what.most) work->missed.pop_front();
  };
  // A stream that cannot be read so, such as a work queue, is for others.
  read_stream(work->port, read, take, [work](const std::string&) { store_missed(work); });
}

}  // namespace

std::shared_ptr<StoredPublish> copy_of_missed(std::string_view subject, std::string_view headers,
                                              std::string_view payload, int64_t stored_ns) {
  auto copy = std::make_shared<StoredPublish>();
  // What its stream takes once is copied once.
  if (const auto id = proto::header_value(headers, "Nats-Msg-Id"); id && !id->empty())
    copy->id = std::string(*id).append(" ").append(subject);
  std::string marked(headers);
  mark_missed(marked, stored_ns);
  copy->held = own_copy(subject, {}, marked, payload);
  copy->subject = subject;
  copy->qos = 1;
  copy->to_queues = copy->insists = true;
  return copy;
}

void catch_up(StreamPort& port, Records& records, CatchUp what, std::function<void()> done) {
  std::vector<UserStream> streams = user_streams(port.reactor().broker(), port.account());
  std::erase_if(streams, [&](const UserStream& stream) {
    return std::ranges::none_of(stream.subjects, [&](const std::string& subject) {
      return std::ranges::any_of(what.patterns, [&](const std::string& pattern) {
        return proto::collide(subject, pattern);
      });
    });
  });
  if (streams.empty() || what.since_unix_ns == 0) return done();
  const auto work = std::make_shared<CatchingUp>(
      CatchingUp{port, records, std::move(streams), std::move(what), std::move(done)});
  StreamRead copies;
  copies.stream = kQueueStream;
  copies.since_unix_ns = work->what.since_unix_ns;
  const auto take = [work](const StreamPort::Answer& message) {
    if (missed_at(message.headers))
      work->copied.insert(content_key(message.subject.substr(kQueueSubjects.size()), message.body));
  };
  read_stream(port, copies, take, [work](const std::string&) { read_next(work); });
}

}  // namespace pipit::mqtt
