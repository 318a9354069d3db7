// EarlierCopy: compares a stream that an earlier import has made with the present files of nats-server.
//
// nats-server continues to run between a rehearsal and the final import, so its files have messages that the copy lacks.
// The import replaces the copy only if everything in it came from these files. So messages that clients have published
// to the copy, and the progress of consumers that read from it, are never lost.
//
// A copy also counts as used if nats-server has since deleted a durable consumer, or the newest message of the rehearsal, as a
// work queue does.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "jetstream/config/stream_config.h"
#include "jetstream/transfer/files_to_backup.h"
#include "pipit/client.h"

namespace pipit {

class EarlierCopy {
 public:
  // `created_ns`: when the stream in the files was created. nullopt: Pipit has no stream with this name and time.
  static Result<std::optional<EarlierCopy>> find(Client& client, const std::string& stream,
                                                 int64_t created_ns);

  // The sequence to pass to survey_files(); 0: the copy has no message.
  uint64_t newest_seq() const { return newest_seq_; }

  enum class Verdict : uint8_t {
    complete,  // the copy has everything that the files have
    outdated,  // the copy differs from the files, and everything in it came from them
  };
  // `config`: of the stream in the files. Errc::conflict, with a text for the operator: the copy lacks something, and
  // clients have used it, or this cannot be ruled out.
  Result<Verdict> compare(Client& client, const js::StreamConfig& config,
                          const js::FilesSurvey& files) const;

 private:
  struct Consumer {
    js::ConsumerConfig config;
    int64_t created_ns = 0;
    uint64_t delivered = 0, acked = 0;  // sequences of the consumer
    uint64_t ack_pending = 0;
  };

  // Describes data that the files have and the copy lacks, regardless of client activity. Empty if
  // there is none.
  std::string lack(Client& client, const js::FilesSurvey& files) const;
  // Whether the files have other settings, or acknowledgements that sequences do not show.
  bool differs(const js::StreamConfig& config, const js::FilesSurvey& files) const;
  bool has_used_consumers(const js::FilesSurvey& files) const;

  js::StreamConfig config_;
  uint64_t messages_ = 0, last_seq_ = 0, newest_seq_ = 0;
  int64_t newest_ns_ = 0;
  std::map<std::string, Consumer> consumers_;
};

}  // namespace pipit
