// SourcePositions: finds in nats-server's files of one stream how far each of its sources has copied, and notes that in the
// imported stream. The copies name their sequences in the origin, and blocks often still have deleted copies. From 2.15 on
// there is also an index.
//
// A source for which the files cannot tell gets no note. It then continues as on nats-server: at its consumer, after its
// newest copy that is left, or at the time of the stream's last message.
//
// One thread; the calls wait for the disk.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "jetstream/config/settings.h"
#include "jetstream/follow/source_notes.h"
#include "jetstream/transfer/files_to_backup.h"

namespace pipit {

class SourcePositions {
 public:
  explicit SourcePositions(const js::StreamConfig& config);

  // Call it for each message, like RestoreSink::found().
  void take(const js::ArchivedMessage& message);
  // After the last take(). Also marks the mirror and the sources (inherited_consumer.h). Returns the names of the origins
  // whose position is not certain.
  std::vector<std::string> write(js::FileFolder& folder, const js::FilesSurvey& files,
                                 const js::Settings& settings, const js::StreamSetup& stream);

 private:
  struct Position {
    std::optional<js::SourceNotes::Note> note;
    uint64_t known_seq = 0;  // the note holds for the stream up to this sequence
    bool is_indexed = false;
  };
  void take_index(js::FileFolder& folder, const js::FilesSurvey& files);

  std::map<std::string, Position, std::less<>> positions_;  // by source_key()
  uint64_t run_first_ = 1, run_last_ = 0;  // the latest sequences that were taken without a gap
};

}  // namespace pipit
