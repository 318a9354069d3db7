#include "server/parts/fronts/bans/ban_reader.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/stream_records.h"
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
  is_running_ = false;
  fault_ = std::move(why);
  ++failures_;
}

// A single failure is usual when a link begins, or a cluster elects a leader.
std::string BanReader::fault() const { return failures_ > 1 ? fault_ : std::string(); }

// ---- The bucket.

// stop() starts a new reading, which invalidates the replies in flight.
void BanReader::inspect() {
  const js::api::Request request = js::api::stream_info(BanBucket::kStream);
  bucket_.ask(request, [this, reading = reading_](const Result<std::string>& answer) {
    if (reading != reading_) return;
    on_info(answer.ok() ? read_stream_info(*answer, kReaderWhere) : answer.error());
  });
}

void BanReader::on_info(const Result<StreamInfo>& info) {
  if (!info.ok() && info.error().code == Errc::not_found) {
    // nats-server may still be removing the folder, and would remove the new bucket's, too.
    const bool was_there = read_.bucket != 0;
    read_again();
    if (was_there) return fail("the bucket was deleted");
    return bucket_.create([this, reading = reading_](const Result<std::string>& answer) {
      if (reading != reading_) return;
      answer.ok() ? inspect() : fail("the bucket cannot be created: " + answer.error().text);
    });
  }
  if (!info.ok()) {
    if (reader_ != nullptr) reader_->close();  // the hub may remove an idle consumer meanwhile
    return fail(info.error().text);
  }
  const int64_t created_ns = info->created.time_since_epoch().count();
  // A bucket that was restored from a backup has a lower sequence.
  if (created_ns != read_.bucket || info->last_seq < read_.seq ||
      (is_current_ && !events_.on_count(info->messages)))
    read_again();
  read_.bucket = created_ns;
  if (reader_ == nullptr) {
    backlog_end_ = info->last_seq;
    reader_ = std::make_shared<OrderedReader>(
        front_.api(),
        StreamRead{.stream = std::string(BanBucket::kStream),
                   .api_prefix = front_.hub_api(),
                   .wait_ns = kBanPullNs,
                   .max_rereads = 3},
        [this](const JsApiClient::Answer& message) { on_message(message); });
  }
  const bool was_idle = reader_->is_at_end();
  reader_->read(kBansOfPull, info->last_seq, [this, was_idle](const Result<void>& result) {
    if (!result.ok()) return fail(result.error().text);
    if (was_idle) failures_ = 0;  // a new consumer does not prove yet that the hub answers pulls
    if (reader_->is_at_end() && !std::exchange(has_caught_up_, true)) merge_soon();
    inspect();
  });
}

void BanReader::read_again() {
  // While the link is down, the hub removes the consumer itself.
  if (reader_ != nullptr && !front_.hub_api().empty()) reader_->close();
  reader_ = nullptr;
  entries_.clear();
  charge_.set(0);
  ++version_;
  read_ = {};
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

// ---- Its entries.

// Called inside a delivery.
void BanReader::on_message(const JsApiClient::Answer& message) {
  const uint64_t seq = message.place().stream_seq;
  failures_ = 0;
  read_.seq = std::max(read_.seq, seq);
  if (std::optional<BanEntry> entry = BanBucket::read_entry(message.subject, message.body))
    store(std::move(*entry), seq);
  has_caught_up_ = has_caught_up_ || reader_->is_at_end();
  // Each merge writes the whole file, so a backlog is merged at its end. New entries may keep the reader from catching up.
  if (has_caught_up_ || seq > backlog_end_) merge_soon();
}

void BanReader::store(BanEntry entry, uint64_t seq) {
  if (!entries_.contains(entry.key)) {
    // Only a bucket that Pipit has not created can exceed this limit.
    if (entries_.size() >= BanBucket::kMaxEntries) return;
    charge_.add(bytes_of_stored(entry.key));
  }
  const Ban& ban = entry.ban;
  entries_[entry.key] = {seq, {ban.until_ns, ban.changed_ns, ban.keep_ns}};
  ++version_;
  if (!bans_.table()->covers(front_.account().name, entry, net::unix_clock_ns()))
    unmerged_.push_back(std::move(entry));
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
