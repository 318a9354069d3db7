// StreamFiles: parses nats-server's files of one stream, from its store directory or from a backup
// older than 2.15. The caller passes them one by one, with blocks in numerical order, and the sink
// receives their contents.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/archive/message_block.h"
#include "jetstream/store/store.h"
#include "jetstream/transfer/restore_sink.h"

namespace pipit::js {

class StreamFiles {
 public:
  // What to do with a message or a consumer that cannot be read: fail, or leave out that one alone.
  enum class Damage : uint8_t { refuse, pass_over };

  // `to` outlives this.
  StreamFiles(RestoreSink& to, std::string stream, Damage damage)
      : to_(to), stream_(std::move(stream)), damage_(damage) {}

  // `name` is relative to the stream's folder: "msgs/1.blk", "obs/NAME/o.dat". It skips irrelevant
  // files, and rejects unreadable ones.
  Result<void> take(std::string_view name, std::string content);
  // Call it after the last file.
  Result<void> end();

  uint64_t messages() const { return messages_; }
  // After end(): sequences of messages that damage may have destroyed. Some of them may belong to deleted messages.
  const std::vector<store::SequenceRange>& damaged() const { return damaged_; }
  // After end(): a sentence for each consumer that cannot be read.
  const std::vector<std::string>& damaged_consumers() const { return damaged_consumers_; }

 private:
  struct ConsumerFiles {
    std::string definition;
    std::optional<std::string> state;
  };

  Result<void> take_block(uint32_t number, std::string block);
  Result<void> take_record(const archive::BlockRecord& record);
  Result<void> take_block_index(uint32_t number, std::string_view bytes);
  Result<void> take_index(std::string_view bytes);
  Result<void> remove(store::SequenceRange range);
  Result<void> flush_removals();
  Result<void> emit(const std::string& name, const ConsumerFiles& files);
  void pass_gap(uint64_t next);
  void reach(uint64_t seq, int64_t ts_ns);

  RestoreSink& to_;
  const std::string stream_;
  const Damage damage_;
  uint64_t last_ = 0;                       // the latest message's sequence
  uint64_t reaches_ = 0;                    // the highest assigned sequence
  int64_t last_ts_ns_ = 0;                  // the latest known timestamp
  store::SequenceRange removals_{1, 0};     // merges adjacent removals
  std::deque<store::SequenceRange> early_;  // removals of messages not read yet
  uint32_t block_ = 0;                      // the latest block's number
  uint64_t block_first_ = 0;
  std::map<std::string, ConsumerFiles, std::less<>> consumers_;
  uint64_t messages_ = 0;
  uint64_t seen_ = 0;    // the latest sequence read from the blocks in ascending order
  bool in_gap_ = false;  // damaged bytes follow `seen_`
  std::vector<store::SequenceRange> damaged_;
  std::vector<std::string> damaged_consumers_;
};

// Parses obs/NAME/meta.inf. Returns nothing if the text is not a valid consumer definition.
std::optional<ArchivedConsumer> read_consumer_definition(std::string_view text);

}  // namespace pipit::js
