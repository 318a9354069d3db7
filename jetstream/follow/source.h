// Source: one of the streams that another one gathers messages from. They get new sequences and times, and a header that
// says where from. It continues where its note (SourceNotes) and the headers after that say, by the rules in interest.h.
#pragma once
#include <memory>

#include "jetstream/follow/earlier_copies.h"
#include "jetstream/follow/follower.h"
#include "jetstream/follow/source_notes.h"

namespace pipit::js {

class Source final : public Follower {
 public:
  // `source`: one of the stream's. `earlier`: shared by the sources that are made together.
  Source(FollowerWorld& world, const SetupRef& stream, const StreamSource& source,
         std::shared_ptr<EarlierCopies> earlier);

 private:
  using Note = SourceNotes::Note;

  Result<uint64_t> begin(const StreamSetup& origin, const store::CommittedState& state) override;
  Result<RemoteOrigin::Start> begin_remote(bool anew) override;
  void opened_remote(const RemoteOrigin::Opened& opened) override;
  uint64_t seq_at_origin(const store::StoredMessage& message) const override;
  bool is_copy_of(const store::StoredMessage& copy,
                  const store::StoredMessage& original) const override;
  void adapt(store::StoredMessage& message) override;
  CopyOutcome hand_over(Stream& stream, const Copies& copies) const override;
  void taken(const CopyOutcome& outcome) override;
  void at_rest(uint64_t next, uint64_t lag) override;
  Result<std::optional<Note>> find_position() const;
  Result<uint64_t> skip_copies(const StreamSetup& origin, uint64_t next);
  int64_t since_ns() const;
  void log_new_life(bool is_restored) const;

  const std::string key_;
  const SourceNotes::Start start_;
  const SourceNotes notes_{*stream_};
  const std::shared_ptr<EarlierCopies> earlier_;
  uint64_t copies_end_ = 0;    // its copies are below this sequence; 0: it has handed over none
  store::StreamState before_;  // of the stream, before this or a source beside it brought anything
  // Of the origin that it has begun with:
  std::string identity_;
  int64_t created_ns_ = 0;
  bool is_restored_ = false;
  std::optional<Note> noted_;  // the last note that was written at rest
};

}  // namespace pipit::js
