// Converts nats-server's files of a stream to a backup in the current format. It reads them twice,
// because deletions follow the messages that they delete. Only one block is in memory at a time.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "jetstream/archive/byte_stream.h"
#include "jetstream/store/sequence_set.h"
#include "jetstream/transfer/archived_consumer.h"
#include "jetstream/transfer/restore_sink.h"

namespace pipit::js {

class FileFolder {
 public:
  virtual ~FileFolder() = default;
  // Returns paths relative to the stream's folder.
  virtual std::vector<std::string> names() = 0;
  virtual Result<std::string> read(const std::string& name) = 0;
  // After names(): true if all messages in the files were purged, so that only their sequences count.
  virtual bool is_purged() const { return false; }
};

// The contents of the files, except the messages themselves.
struct FilesSurvey {
  uint64_t messages = 0;  // the number of readable messages
  uint64_t last_seq = 0;
  int64_t last_ts_ns = 0;  // of that sequence; 0: not known
  store::SequenceSet deleted;
  std::vector<ArchivedConsumer> consumers;
  // Damage: sequences of lost messages, and a sentence for each consumer that cannot be read.
  std::vector<store::SequenceRange> lost;
  std::vector<std::string> damaged_consumers;
  // The newest readable message, and the time of the message `asked` of survey_files(); 0: there is none.
  uint64_t newest_seq = 0;
  int64_t newest_ns = 0, asked_ns = 0;
};

// The first pass over the files. `asked`: the sequence whose time is returned in `asked_ns`, which may be
// that of a deleted message. `on_message`: as RestoreSink::found().
Result<FilesSurvey> survey_files(FileFolder& folder, const std::string& stream, uint64_t asked,
                                 const std::function<void(const ArchivedMessage&)>& on_message);
// The second pass: writes the backup. `created_ns`: when the stream was created.
Result<void> write_files_as_backup(FileFolder& folder, const std::string& stream,
                                   int64_t created_ns, const FilesSurvey& survey,
                                   archive::ByteSink& to);

}  // namespace pipit::js
