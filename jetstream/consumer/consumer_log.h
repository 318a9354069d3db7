// ConsumerLog: what the store remembers of a stream's consumers. Each has a subject of its own, its
// name, in a internal stream of the stream: a message with all of it, and behind that small ones with
// what changed since. They are written with everything else that a turn of the reactor writes, in the
// same log as the stream's messages and behind them, so that after a power cut no consumer is ahead
// of its stream. The store has a second copy of each consumer's latest message with all of it.
//
// Calls do not wait for the disk; tickets are the store's. Any thread.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/consumer/delivery_state.h"
#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

class ConsumerLog {
 public:
  // The kind of the internal stream that holds the notes.
  static constexpr std::string_view kKind = "consumers";

  // `synced`: its notes are synced at once, also in a store that is synced by an interval. `date_ns`: the timestamp
  // of its notes, by the clock that has converted their waits; 0: now.
  ConsumerLog(store::Store& store, store::StreamId id, bool synced = false, int64_t date_ns = 0)
      : store_(store), id_(id), synced_(synced), date_ns_(date_ns) {}

  // [worker] Finds or makes the internal stream of `stream`; 0: its consumers end with the process.
  static Result<store::StreamId> open(const StreamSetup& stream);

  // Lets keep() write to a full disk; see NewMessage::uses_reserve.
  void use_reserve() { uses_reserve_ = true; }

  // Where the notes of one consumer are.
  struct Chain {
    uint64_t whole = 0;    // sequence of the latest message with all of it; 0: none
    uint64_t changes = 0;  // notes behind it
    bool has_jobs =
        false;  // it has the version that Jobs needs, which earlier releases cannot read
  };
  // All of it. What stood before the last but one goes: a power cut may take a message that was not
  // synced yet, and leave the removal behind it. `proven_from`: as in StoredConsumer.
  // `jobs`: the records of Jobs::encode(), if it has any.
  Result<store::Ticket> keep(const ConsumerSetup& consumer, const DeliveryState& state,
                             Chain& chain, uint64_t proven_from = 0, std::string_view jobs = {});
  // Adds a change of the state. A power cut may take one change and leave later ones, which mean
  // nothing then. `awaited`: somebody waits until it is on the disk. `jobs`: only with chain.has_jobs.
  Result<store::Ticket> add(std::string_view name, Chain& chain, std::string_view changes,
                            bool awaited, std::string_view jobs = {});
  // It has gone. Somebody waits until that is on the disk.
  Result<store::Ticket> forget(std::string_view name);
  // False if forget() has removed all notes of this consumer, and none has come since.
  bool may_have(std::string_view name);

  // A summary lets the next start skip all earlier notes. It consists of one keep() for every consumer, between these two calls.
  // begin_summary() returns its first sequence, or nothing if there are too few notes per consumer to justify a summary.
  std::optional<uint64_t> begin_summary(size_t consumers);
  void end_summary(uint64_t first, uint64_t states);
  // [stop] Records that Interest has no message left to delete, so that the next start need not examine the stream.
  void mark_cleaned();
  // [start] If the latest note is from mark_cleaned(), deletes it and returns true.
  bool take_cleaned_mark();

  // A release note says that some messages of an interest stream may have lost their last consumer; see BacklogSweep. A deletion
  // writes one before forget(), and keeps it until the sweep has written its own.
  enum class Releaser : bool { sweep, deletion };
  // `filter` may be null. Returns the note's sequence, or 0 if the store has refused it. Call Store::write_out() afterwards.
  uint64_t note_release(Releaser releaser, store::SequenceRange range,
                        const ConsumerFilter* filter);
  // Deletes the sweep's release notes up to this sequence.
  void drop_sweep_notes(uint64_t through);
  // Deletes one committed release note, which was written or read recently.
  void drop_note(uint64_t seq);
  struct Release {
    uint64_t note = 0;
    store::SequenceRange range;
    std::vector<std::string> patterns;  // empty: all subjects
  };

  struct Remembered {
    ConsumerConfig config;
    int64_t created_ns = 0;
    DeliveryState state;
    uint64_t whole = 0;        // as in Chain
    uint64_t proven_from = 0;  // as in StoredConsumer
    std::string jobs = {};     // all records, in their order
    int64_t written_ns = 0;    // the latest timestamp of its notes
  };
  struct Damage {
    std::optional<Error>
        unread;  // the disk has failed, so nothing is known, and no consumer is returned
    bool used_copies =
        false;          // some consumers have only their copy left, until they are written again
    std::string fault;  // why a consumer may be missing or outdated; empty: none is
  };
  // [start] By name. What is damaged is left out. It also makes the second copies that are missing.
  std::vector<Remembered> recover(Damage* damage = nullptr,
                                  std::vector<Release>* releases = nullptr);

 private:
  // If the latest summary is intact, deletes the notes before it and returns its first sequence. Otherwise returns 0.
  uint64_t apply_summary();

  store::Store& store_;
  const store::StreamId id_;
  const bool synced_;
  const int64_t date_ns_;
  bool uses_reserve_ = false;
};

}  // namespace pipit::js
