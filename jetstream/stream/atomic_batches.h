// AtomicBatches: messages that are stored all at once or not at all (ADR-50), until the last of
// them has come. One for each stream, on its reactor; what is gathered is lost with the process, as
// nobody was promised anything yet.
//
// Bounded by OpenBatches, by BatchRoom for all streams of the reactor, and by the memory of the stream's owner.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/config/stream_config.h"
#include "jetstream/formats/publish_headers.h"
#include "jetstream/stream/open_batches.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/peer_time.h"
#include "server/buffers/budget/memory_owner.h"

namespace pipit::js {

class PublishReport;

// What all streams of a reactor may gather together, and what they have.
struct BatchRoom {
  uint64_t bytes_max = uint64_t{128} << 20;
  uint64_t bytes = 0;
};

// Why a batch came to nothing, as advisories name it.
inline constexpr std::string_view kBatchTimeout = "timeout", kBatchLarge = "large",
                                  kBatchIncomplete = "incomplete",
                                  kBatchUnsupported = "unsupported";

class AtomicBatches {
 public:
  static constexpr size_t kOpenMax = 50;  // unless BatchLimits has another
  static constexpr size_t kIdBytesMax = 64;

  struct Message {
    std::string subject, headers, payload;
    std::shared_ptr<PublishReport> report = {};  // as in HostMessage
  };

  struct Step {
    enum class Kind : uint8_t {
      gathered,  // more is to come; the publisher gets an empty answer
      commit,    // `messages` are to be stored now
      refused,   // `error`
    };
    Kind kind = Kind::gathered;
    ApiError error;
    std::vector<Message> messages;
    std::string_view abandoned;  // why the batch is no more; empty: nobody is told
  };

  struct Abandoned {
    std::string id;
    std::string_view reason;
  };

  AtomicBatches(BatchRoom& room, OpenBatches& server, std::shared_ptr<MemoryOwner> owner,
                const PeerTime& time = PeerTime::without_pauses());
  ~AtomicBatches() { clear(); }
  AtomicBatches(const AtomicBatches&) = delete;
  AtomicBatches& operator=(const AtomicBatches&) = delete;

  // A message of a batch: it has a Nats-Batch-Id that is not empty.
  Step take(const StreamConfig& config, std::string_view subject, std::string_view headers,
            std::string_view payload, const PublishHeaders& asks, int64_t now_ns,
            std::shared_ptr<PublishReport> report = {});

  // When run_out() has something to do; 0: there are none.
  int64_t next_ns() const;
  // Drops what was left alone for too long.
  std::vector<Abandoned> run_out(int64_t now_ns);
  // Drops everything; nobody is told.
  void clear();

 private:
  struct Batch {
    std::vector<Message> messages;
    uint64_t count = 0;  // of messages that came, the commit's too
    uint64_t bytes = 0;
    PeerWait wait;  // for its next message
  };
  using Batches = std::map<std::string, Batch, std::less<>>;

  Step drop(Batches::iterator batch, ApiError error, std::string_view reason = {});
  void erase(Batches::iterator batch);

  BatchRoom& room_;
  OpenBatches& server_;
  const PeerTime& time_;
  MemoryCharge charge_;  // the Shard reports these bytes among the writes
  Batches batches_;
};

}  // namespace pipit::js
