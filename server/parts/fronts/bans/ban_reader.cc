#include "server/parts/fronts/bans/ban_reader.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "protocol/jetstream/pull_status.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/stream_records.h"
#include "server/crypto/identity.h"
#include "transport/platform/clock.h"

namespace pipit::fronts {
namespace {

constexpr const char* kReaderWhere = "BanReader";
constexpr int64_t kBansOfPull = 256, kBanPullNs = 2 * kNsPerSecond;

size_t bytes_of_stored(const BanKey& key) {
  return BanTable::entry_bytes(key.identity, {}) + 2 * sizeof(uint64_t);
}

}  // namespace

std::function<void(std::function<void(bool)>)> poster_of(Front& front) {
  Reactor* const home = &front.reactor();
  return [home, self = front.origin(),
          answers = Logins::of(home->broker()).answers](std::function<void(bool)> task) {
    answers->post(home->mailbox(),
                  [home, self, task = std::move(task)] { task(home->find(self) != nullptr); });
  };
}

BanReader::BanReader(Front& front, Bans& bans, const BanBucket& bucket, Events events)
    : front_(front),
      bans_(bans),
      bucket_(bucket),
      events_(std::move(events)),
      charge_(front.reactor().broker().memory.new_owner(front.account().name, "the list of bans"),
              MemoryKind::connections, 0) {}

void BanReader::start() {
  if (is_running_ || front_.hub_api().empty()) return;
  is_running_ = true;
  inspect();
}

void BanReader::stop() {
  fail({});
  failures_ = 0;
  // A hub that returns from a crash or a backup may give the same sequences to other entries.
  read_again();
}

void BanReader::fail(std::string why) {
  ++attempt_;
  is_running_ = false;
  puller_.forget();
  if (pull_ != 0) front_.api().stop(std::exchange(pull_, 0));
  close_consumer();
  fault_ = std::move(why);
  ++failures_;
}

// A single failure is usual when a link begins, or a cluster elects a leader.
std::string BanReader::fault() const { return failures_ > 1 ? fault_ : std::string(); }

BanBucket::Answered BanReader::while_running(BanBucket::Answered answered) {
  return [this, attempt = attempt_,
          answered = std::move(answered)](const Result<std::string>& answer) {
    if (attempt == attempt_) answered(answer);
  };
}

// ---- The bucket.

void BanReader::inspect() {
  const auto on_created = [this](const Result<std::string>& answer) {
    if (!answer.ok()) return fail("the bucket cannot be created: " + answer.error().text);
    inspect();
  };
  bucket_.ask(js::api::stream_info(BanBucket::kStream),
              while_running([this, on_created](const Result<std::string>& answer) {
                if (!answer.ok() && answer.error().code == Errc::not_found) {
                  // nats-server may still be removing the folder, and would remove the new bucket's, too.
                  const bool was_there = read_.bucket != 0;
                  read_again();
                  if (was_there) return fail("the bucket was deleted");
                  return bucket_.create(while_running(on_created));
                }
                if (!answer.ok()) return fail(answer.error().text);
                const Result<StreamInfo> info = read_stream_info(answer.value(), kReaderWhere);
                if (!info.ok()) return fail(info.error().text);
                on_info(info.value());
              }));
}

void BanReader::on_info(const StreamInfo& info) {
  const int64_t created_ns = info.created.time_since_epoch().count();
  // A bucket that was restored from a backup has a lower sequence.
  if (created_ns != read_.bucket || info.last_seq < read_.seq ||
      (is_current_ && !events_.on_count(info.messages)))
    read_again();
  read_.bucket = created_ns;
  last_seq_ = info.last_seq;
  if (consumer_.empty())
    open_consumer();
  else
    pull();
}

void BanReader::read_again() {
  close_consumer();
  entries_.clear();
  charge_.set(0);
  ++version_;
  read_ = {};
  purged_seq_ = 0;
  has_caught_up_ = is_current_ = false;
  ++reading_;
  // This puts the rest in force, and withdraws the revision.
  merge_soon();
}

void BanReader::forget(const BanKey& key, uint64_t seq) {
  const auto found = entries_.find(key);
  if (found == entries_.end() || found->second.seq != seq) return;
  charge_.remove(bytes_of_stored(key));
  entries_.erase(found);
  ++version_;
}

// ---- The consumer.

void BanReader::open_consumer() {
  constexpr std::chrono::seconds kUnusedTime{20};
  ConsumerConfig config;
  config.name = consumer_ = "front_" + make_unique_id();
  config.durable = false;
  config.ack = AckPolicy::none;
  if (read_.seq > 0) {
    config.deliver = DeliverFrom::sequence;
    config.start_seq = read_.seq + 1;
  }
  config.inactive_threshold = kUnusedTime;
  config.more = R"("mem_storage":true,"num_replicas":1)";
  consumer_seq_ = 0;
  bucket_.ask(js::api::create_consumer({.stream = BanBucket::kStream,
                                        .name = config.name,
                                        .config = write_consumer_config(config)}),
              while_running([this](const Result<std::string>& answer) {
                if (!answer.ok()) return fail(answer.error().text);
                const Result<ConsumerInfo> info = read_consumer_info(answer.value(), kReaderWhere);
                if (!info.ok()) return fail(info.error().text);
                pending_ = info.value().pending;
                if (pending_ == 0) {
                  purged_seq_ = last_seq_;
                  has_caught_up_ = true;
                  merge_soon();
                }
                pull();
              }));
}

// Without a line the hub removes it by itself.
void BanReader::close_consumer() {
  const std::string name = std::exchange(consumer_, {});
  if (!name.empty())
    bucket_.ask(js::api::delete_consumer(BanBucket::kStream, name),
                [](const Result<std::string>&) {});
}

void BanReader::pull() {
  const js::api::Request request =
      js::api::pull(BanBucket::kStream, consumer_,
                    puller_.next({.batch = kBansOfPull, .expires_ns = kBanPullNs}));
  pull_ = front_.api().pull(
      request, 2 * kBanPullNs, [this](const JsApiClient::Answer* answer) { on_delivery(answer); },
      front_.hub_api());
}

// Called inside a delivery.
void BanReader::on_delivery(const JsApiClient::Answer* answer) {
  if (puller_.is_due()) return;  // the request has ended
  if (answer == nullptr) return end_pull([this] { fail("the hub did not answer in time"); });
  if (answer->reply.empty()) {
    using Step = js::Puller::Step;
    const Step step = puller_.on_status(js::parse_pull_status(answer->headers));
    if (step == Step::wait) return;
    if (step == Step::drained) return end_pull([this] { on_idle(); });
    if (step == Step::ask) return end_pull([this] { inspect(); });
    const std::string status(answer->headers.substr(0, answer->headers.find('\r')));
    return end_pull([this, status] { fail("the hub answers " + status); });
  }
  const js::AckPlace place = answer->place();
  if (place.consumer_seq != ++consumer_seq_)
    return end_pull([this] { fail("entries were lost on the way"); });
  // On nats-server 2.9, purging one key makes a consumer skip the entries that it has not delivered yet.
  if (pending_ == 0 && place.stream_seq > std::max(read_.seq, purged_seq_) + 1)
    return end_pull([this] {
      close_consumer();
      inspect();
    });
  failures_ = 0;
  read_.seq = place.stream_seq;
  pending_ = place.pending;
  if (std::optional<BanEntry> entry = BanBucket::read_entry(answer->subject, answer->body))
    store(std::move(*entry), place.stream_seq);
  has_caught_up_ = has_caught_up_ || pending_ == 0 || read_.seq >= last_seq_;
  // Each merge writes the whole file, so a backlog is merged at its end.
  if (has_caught_up_) merge_soon();
  puller_.on_message();
  if (puller_.is_due()) end_pull([this] { inspect(); });
}

void BanReader::store(BanEntry entry, uint64_t seq) {
  if (!entries_.contains(entry.key)) {
    // Only a bucket that somebody else has made can be larger.
    if (entries_.size() >= BanBucket::kMaxEntries) return;
    charge_.add(bytes_of_stored(entry.key));
  }
  const Ban& ban = entry.ban;
  entries_[entry.key] = {seq, {ban.until_ns, ban.changed_ns, ban.keep_ns}};
  ++version_;
  if (!bans_.table()->covers(front_.account().name, entry, net::unix_clock_ns()))
    unmerged_.push_back(std::move(entry));
}

void BanReader::end_pull(std::function<void()> next) {
  puller_.forget();
  front_.later([this, attempt = attempt_, next = std::move(next)] {
    if (attempt != attempt_) return;
    front_.api().stop(std::exchange(pull_, 0));
    next();
  });
}

void BanReader::on_idle() {
  failures_ = 0;
  // The last entry was lost on the way, or it was purged before it was read. A new consumer finds out.
  if (read_.seq < last_seq_ && last_seq_ != purged_seq_) close_consumer();
  inspect();
}

// ---- Into the table.

void BanReader::merge_soon() {
  if (std::exchange(merges_soon_, true)) return;
  front_.later([this] {
    merges_soon_ = false;
    merge();
  });
}

void BanReader::merge() {
  merges_again_ = is_merging_;
  if (is_merging_) return;
  is_merging_ = true;
  const auto merged = [this, revision = read_, is_all = has_caught_up_,
                       reading = reading_](bool is_open) {
    if (!is_open) return;
    is_merging_ = false;
    front_.set_revision(revision.bucket, revision.seq);
    const bool was_current = is_current_;
    is_current_ = is_current_ || (is_all && reading == reading_);
    if (merges_again_) merge();
    events_.on_progress();
    if (is_current_ != was_current) front_.report();
  };
  bans_.merge(front_.account().name, std::exchange(unmerged_, {}), has_caught_up_,
              [post = poster_of(front_), merged] { post(merged); });
}

}  // namespace pipit::fronts
