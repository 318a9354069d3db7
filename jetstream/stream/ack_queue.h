// AckQueue: publishes that the store has taken and that wait until it is safe to say so, in the
// order of their tickets. Entries are plain data; their texts stand in one string behind each
// other, so that in the steady state nothing is allocated. One thread.
//
// Answering one publish can add an entry while the caller holds front(). So new entries go to a second list, which takes
// the place of the first when that is used up.
//
// Rejected: a callback of the store for each message, which allocates memory and crosses threads each time.
#pragma once
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/store/store.h"
#include "pipit/result.h"

namespace pipit::js {

class Stream;
struct FastBatch;

struct PendingAck {
  enum class Kind : uint8_t {
    publish,   // gets its acknowledgement
    batched,   // one of a fast batch: waits also if it gets no answer, so that its failure is
               // noticed
    answer,    // no message, but what is to be said behind others
    arrival,   // consumers wait for it
    consumer,  // an acknowledgement to a consumer, which wants an answer
    read,      // direct gets wait for it
    rollup,    // the message of a long rollup, which goes on when that is safe
  };

  Stream* stream = nullptr;   // null: of Shard::when_settled(), and `seq` is its number
  store::Ticket ticket = 0;   // of the message
  store::Ticket through = 0;  // of the removals that it causes; awaited, but may fail
  store::Ticket first = 0;    // the tickets from here to `ticket` must all commit; 0: only `ticket`
  uint64_t seq = 0;
  uint64_t bytes = 0;  // that the publish weighs
  uint32_t reply_size = 0, extra_size = 0;
  // What is published again once it is stored; else 0, 0, 0.
  uint32_t subject_size = 0, headers_size = 0, payload_size = 0;
  Kind kind = Kind::publish;
  bool ends_batch = false;  // its publisher gets the acknowledgement of the whole
  FastBatch* batch = nullptr;
  uint64_t batch_seq = 0;
};

// The texts of one entry.
struct AckTexts {
  std::string_view reply;
  // Of the ack's JSON, from a comma on; the whole answer unless it is a `publish`.
  std::string_view extra;
  std::string_view subject, headers, payload;
};

class AckQueue {
 public:
  bool empty() const { return older_.entries.empty(); }
  // The sizes in `waits` are set here.
  void push(const PendingAck& waits, const AckTexts& texts) {
    List& list = empty() ? older_ : newer_;
    PendingAck& ack = list.entries.emplace_back(waits);
    const auto add = [&list](std::string_view text) {
      if (!text.empty()) list.bytes.append(text);
      return static_cast<uint32_t>(text.size());
    };
    ack.reply_size = add(texts.reply);
    ack.extra_size = add(texts.extra);
    ack.subject_size = add(texts.subject);
    ack.headers_size = add(texts.headers);
    ack.payload_size = add(texts.payload);
  }
  // Valid until pop(). Requires: not empty.
  const PendingAck& front() const {
    PIPIT_ASSERT(!empty());
    return older_.entries[front_];
  }
  // Of front(), and valid as long.
  AckTexts texts() const {
    const PendingAck& ack = front();
    const char* at = older_.bytes.data() + read_;
    const auto next = [&at](size_t size) {
      return std::string_view(std::exchange(at, at + size), size);
    };
    return {next(ack.reply_size), next(ack.extra_size), next(ack.subject_size),
            next(ack.headers_size), next(ack.payload_size)};
  }
  void pop() {
    const PendingAck& ack = front();
    read_ += size_t{ack.reply_size} + ack.extra_size + ack.subject_size + ack.headers_size +
             ack.payload_size;
    if (++front_ < older_.entries.size()) return;
    front_ = read_ = 0;
    older_.clear();
    if (!newer_.entries.empty()) std::swap(older_, newer_);
  }

  size_t memory_bytes() const { return older_.memory_bytes() + newer_.memory_bytes(); }

 private:
  struct List {
    static constexpr size_t kKeptBytes = 64 * 1024;

    std::vector<PendingAck> entries;
    std::string bytes;

    size_t memory_bytes() const { return entries.size() * sizeof(PendingAck) + bytes.size(); }
    void clear() {
      if (entries.capacity() * sizeof(PendingAck) > kKeptBytes)
        std::vector<PendingAck>().swap(entries);
      if (bytes.capacity() > kKeptBytes) std::string().swap(bytes);
      entries.clear();
      bytes.clear();
    }
  };

  List older_, newer_;  // newer_ is empty if older_ is
  size_t front_ = 0;    // in older_
  size_t read_ = 0;     // where front()'s texts begin
};

}  // namespace pipit::js
