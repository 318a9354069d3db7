// Ingest: may this publish be stored, and as what? The checks in nats-server's order: size,
// expectations of the publisher, duplicates, rollup. One for each stream, on its reactor; asks the
// store, changes nothing there.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/formats/counter.h"
#include "jetstream/formats/publish_headers.h"
#include "jetstream/schedule/schedule_check.h"
#include "jetstream/schedule/time_zones.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/js_clock.h"
#include "jetstream/stream/skipped_ids.h"
#include "jetstream/stream/stream_counters.h"
#include "protocol/jetstream/api_errors.h"
#include "server/buffers/budget/limit_sizes.h"

namespace pipit::js {

class BatchSoFar;
class PublishReport;

// A publish on its way into the store. Views hold as long as the message that it came from, or
// this.
struct Publish {
  std::string_view subject, reply, headers, payload;
  PublishHeaders asks;

  enum class Rollup : uint8_t { none, subject, all };
  Rollup rollup = Rollup::none;
  bool by_stream = false;  // the stream itself made it: its headers may say anything
  bool beyond_limits =
      false;  // a deletion that is stored even if a limit is reached: see deletions.h
  PublishReport* report = nullptr;  // as in HostMessage
  ScheduleRequest schedule;
  std::optional<store::Timer> timer;  // of a schedule in a file stream
  bool by_link = false;               // as in HostMessage
  std::string_view id;                // remembered against duplicates: see id_key()
  std::string own_id;
  bool forgets_id = false;  // a copy whose id is not remembered
  int64_t ts_ns = 0;
  int64_t expires_ns = 0;              // as in store::NewMessage
  int64_t republished_expires_ns = 0;  // as in HostMessage
  // When its copies for MQTT sessions expire, even if this stream does not allow a TTL.
  int64_t copies_expire_ns() const { return expires_ns != 0 ? expires_ns : republished_expires_ns; }
  std::string own_subject, own_headers, own_payload;  // where they had to be changed
  std::optional<CounterState> counter;                // what it brings about
  std::string extra;                                  // of the ack's JSON, from a comma on
  bool is_synced = false;                             // as in store::NewMessage
  uint64_t last_on_subject =
      0;  // the newest message of its subject; only a stream that republishes looks it up
  bool has_note = false;  // RollupNotes knows of it
  struct {
    uint64_t number = 0;  // 0: it has none
    uint64_t seq = 0;     // the sequence that the note names
    store::Ticket ticket = 0;
  } copy_note;                  // see CopyNotes
  uint64_t ignored_bytes = 0;   // as in HostMessage
  uint64_t replaces = 0;        // as in store::NewMessage
  bool offers_batches = false;  // the acknowledgement includes kBatchOffer
  bool in_batch = false;        // of one of either kind, whose headers are checked in another order
  // For messages that are stored together: the effects of the earlier ones. Null: this one is stored alone.
  const BatchSoFar* batch = nullptr;
  // For a publish that is stored alone, which later ones can wait for (stream_defer.cc).
  store::Patience patience = store::Patience::wait;  // as in store::NewMessage
  bool may_roll_up_later = false;
  bool is_cold = false;         // a result: it was not stored, because that needs the disk
  bool rolls_up_later = false;  // a result: it was stored, and its rollup has more to remove
  std::optional<ApiError>
      unfinished;  // a result: it was stored, and why its rollup is finished only later
};

// The result has views of the same texts as `publish`.
store::NewMessage new_message(const Publish& publish);
// The same for a publish that no consumer wants: only its sequence and its id are stored.
store::NewMessage new_gap(const Publish& publish);

struct Verdict {
  enum class Kind : uint8_t {
    store,
    skip,  // nobody is interested: its sequence is taken, the message is not kept
    duplicate,
    refused,
  };
  Kind kind = Kind::store;
  uint64_t seq = 0;  // of the first one, of a duplicate
  ApiError error;    // if it was refused
  bool is_undecided =
      false;  // it was refused because the store has failed to answer, and may pass later
  store::Ticket ticket = 0;  // of a duplicate: the first one is stored once this has committed
};

class Ingest {
 public:
  // `clock` and `zones` outlive this.
  Ingest(JsClock& clock, TimeZones& zones, const std::shared_ptr<MemoryOwner>& owner)
      : clock_(clock),
        zones_(zones),
        counters_(sizes::kCounterCache.within(owner->use().limit, StreamCounters::kBytesMax)),
        skipped_(owner) {}

  // `publish` may be changed by it: a transformed subject, headers that are not kept.
  // `failures`: Progress::failures(). What is remembered of uncommitted messages is valid as long as this
  // number does not change.
  Verdict check(const StreamSetup& setup, Publish& publish, uint64_t failures);

  // The same for a message of another stream, where the origin has judged: nothing is expected, and
  // what is not allowed here is stored all the same. A source's may be a duplicate, a mirror's not.
  enum class Copy : uint8_t { of_mirror, of_source };
  Verdict check_copy(const StreamSetup& setup, Publish& publish, Copy copy, uint64_t failures);

  // It was appended. `failures` of Progress, read before that.
  void stored(const Publish& publish, uint64_t failures) {
    if (publish.id.empty())
      last_id_.clear();
    else
      last_id_.assign(publish.id);
    last_id_at_ = failures;
  }
  // And it has made a counter what it is, or was not kept after all.
  void counted(const Publish& publish, uint64_t seq) {
    if (publish.counter) counters_.set(publish.subject, *publish.counter, seq);
  }
  void skipped(const StreamSetup& setup, const Publish& publish, uint64_t seq) {
    if (setup.memory_store != nullptr && !publish.id.empty() && !publish.forgets_id)
      skipped_.add(publish.id, seq, publish.ts_ns);
  }

 private:
  Verdict check_headers(const StreamSetup& setup, Publish& publish, uint64_t failures);
  Verdict check_counter(const StreamSetup& setup, Publish& publish, uint64_t failures);
  Verdict check_schedules(const StreamSetup& setup, Publish& publish);
  void forget_rolled_back(const StreamSetup& setup, uint64_t failures);
  Verdict find_duplicate(const StreamSetup& setup, const Publish& publish);
  StoreResult<uint64_t> find_stored_id(const StreamSetup& setup, const Publish& publish,
                                       int64_t since_ns);
  Verdict check_last_id(const StreamSetup& setup, const Publish& publish, uint64_t failures);
  StoreResult<std::string_view> last_id(const StreamSetup& setup, uint64_t failures);

  JsClock& clock_;
  TimeZones& zones_;
  StreamCounters counters_;
  SkippedIds skipped_;
  uint64_t skipped_at_ = 0;               // `skipped_` is valid at that many failures
  uint64_t random_ = 0x9e3779b97f4a7c15;  // of {{random(n)}}

  // The last sequence when an id was first looked for. Earlier versions have stored ids without their senders.
  std::optional<uint64_t> inherited_seq_;
  // The id_key() of the message before, which Nats-Expected-Last-Msg-Id asks for.
  std::string last_id_;
  uint64_t last_id_at_ = UINT64_MAX;  // known at that many failures
};

}  // namespace pipit::js
