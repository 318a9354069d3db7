// StreamSetup: what a stream is, at one time: its configuration and where its messages are.
// Immutable; an update makes another one. Shared by the worker of the API and the stream's reactor.
#pragma once
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/config/account_room.h"
#include "jetstream/config/internal_streams.h"
#include "jetstream/config/stream_config.h"
#include "jetstream/setup/consumer_list.h"
#include "jetstream/setup/hidden_removals.h"
#include "jetstream/setup/missed_ranges.h"
#include "jetstream/setup/purge_log.h"
#include "jetstream/setup/refused_publishes.h"
#include "jetstream/setup/withdrawals.h"
#include "jetstream/store/commits.h"
#include "jetstream/store/store.h"
#include "protocol/subject_transform.h"
#include "server/buffers/budget/memory_owner.h"

namespace pipit::js {

namespace store {
class MemoryStore;
}

using store::AckWhen;
using store::CommitOutcome;

struct StreamSetup {
  StreamConfig config;
  int64_t created_ns = 0;
  int64_t restored_ns = 0;  // when it was restored from a backup; 0: it was not
  store::Store* store = nullptr;
  InternalStreams* internal = nullptr;  // of that store
  store::StreamId id = 0;               // there
  store::StreamId schedules = 0;  // where it is noted when schedules are due (schedules.h); 0: none
  const std::atomic<int64_t>* store_limit = nullptr;  // bytes of all streams there; null: no limit
  const AccountRoom* account = nullptr;               // of its account there; null: no limit
  store::MemoryStore* memory_store = nullptr;         // `store` of a memory stream; else null
  // Of all that the stream holds in memory, without its consumers. Updates keep this object.
  std::shared_ptr<MemoryOwner> owner =
      std::make_shared<MemoryOwner>(std::make_shared<MemoryUse>(), "", "");
  AckWhen ack_when = AckWhen::durable;
  int64_t window_limit_ns = 0;  // the server's limit for duplicate windows; 0: none
  // Updates keep this object.
  std::shared_ptr<ConsumerList> consumers = std::make_shared<ConsumerList>();
  // Made of the configuration.
  bool delivers_to_mqtt = false;  // see kMqttDeliverKey
  std::optional<proto::SubjectTransform> transform, republish;
  bool receives_letters = false;  // see letter_origins_of()
  // Updates keep this object.
  std::shared_ptr<RefusedPublishes> refused = std::make_shared<RefusedPublishes>();

  // Set by a follower that rests until the next message, and cleared with that message. Updates keep this object.
  std::shared_ptr<std::atomic<bool>> has_resting_followers =
      std::make_shared<std::atomic<bool>>(false);
  // The last sequence when a client last deleted or purged messages or updated the stream. It is not stored, so opening or
  // restoring the stream counts as such an edit. Updates keep this object.
  std::shared_ptr<std::atomic<uint64_t>> edited_through =
      std::make_shared<std::atomic<uint64_t>>(0);
  // The most by which max_age counts a message as younger than its timestamp says, for monitoring. Updates keep this object.
  std::shared_ptr<std::atomic<int64_t>> age_shift_ns = std::make_shared<std::atomic<int64_t>>(0);
  // Updates keep these objects.
  std::shared_ptr<Withdrawals> withdrawals = std::make_shared<Withdrawals>();
  std::shared_ptr<PurgeLog> purges = std::make_shared<PurgeLog>();
  // `purges` has upper bounds. This log has only committed purges, and how far each has certainly gone. It is not stored.
  std::shared_ptr<PurgeLog> finished_purges = std::make_shared<PurgeLog>();
  std::shared_ptr<MissedRanges> missed = std::make_shared<MissedRanges>();
  std::shared_ptr<HiddenRemovals> hidden_removals = std::make_shared<HiddenRemovals>();

  // Call it after messages up to `last_seq` were removed, unless newer ones of their subjects replace them. Limits of the
  // whole stream and acknowledgements need no call. `subjects`: as in HiddenRemovals::add(). False: the first sequence
  // reveals the removal, so no further call is needed for this `last_seq`.
  bool note_removal(std::string_view subjects, uint64_t last_seq = UINT64_MAX) const;
  // Call it before `range` is removed, and note_removal() for each result afterwards. It may wait for the disk.
  std::vector<std::string> subjects_to_note(store::SequenceRange range) const;
  // Call it before readers can see the edit.
  void note_edit() const {
    const auto state = store->state(id);
    *edited_through = state ? state.value().last_seq : UINT64_MAX;
  }
  int64_t id_window_ns() const { return id_window_of(config, window_limit_ns); }
  const std::string& name() const { return config.name; }
  // Whether both describe one stream, before and after any updates.
  bool is_same(const StreamSetup& other) const { return store == other.store && id == other.id; }
  // When this life of the stream began. A restored stream hands out sequences that had other messages before.
  int64_t life_ns() const { return restored_ns != 0 ? restored_ns : created_ns; }
  const MemoryUse& memory() const { return owner->use(); }  // of the server
};

using SetupRef = std::shared_ptr<const StreamSetup>;

}  // namespace pipit::js
