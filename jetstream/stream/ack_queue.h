// AckQueue: publishes that the store has taken and that wait until it is safe to say so, in the
// order of their tickets. Entries are plain data; their texts stand in one string behind each
// other, so that in the steady state nothing is allocated. One thread.
//
// Rejected: a callback of the store for each message, which allocates memory and crosses threads each time.
#pragma once
#include <deque>
#include <string>
#include <string_view>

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
  };

  Stream* stream = nullptr;   // null: of Shard::when_settled(), and `seq` is its number
  store::Ticket ticket = 0;   // of the message
  store::Ticket through = 0;  // and of what had to go because of it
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
  bool empty() const { return entries_.empty(); }
  // The sizes in `waits` are set here.
  void push(const PendingAck& waits, const AckTexts& texts) {
    PendingAck& ack = entries_.emplace_back(waits);
    ack.reply_size = static_cast<uint32_t>(texts.reply.size());
    ack.extra_size = static_cast<uint32_t>(texts.extra.size());
    ack.subject_size = static_cast<uint32_t>(texts.subject.size());
    ack.headers_size = static_cast<uint32_t>(texts.headers.size());
    ack.payload_size = static_cast<uint32_t>(texts.payload.size());
    for (const std::string_view text :
         {texts.reply, texts.extra, texts.subject, texts.headers, texts.payload})
      if (!text.empty()) bytes_.append(text);
  }
  // Requires: not empty.
  PendingAck& front() {
    PIPIT_ASSERT(!entries_.empty());
    return entries_.front();
  }
  const PendingAck& front() const {
    PIPIT_ASSERT(!entries_.empty());
    return entries_.front();
  }
  // Of front(). The views end with the next call of this, and not with a push(): to tell of one
  // publish may bring about another, which waits here as well.
  AckTexts texts() {
    const PendingAck& ack = entries_.front();
    told_.assign(bytes_, read_, size_of(ack));
    std::string_view rest = told_;
    const auto next = [&rest](size_t size) {
      const std::string_view text = rest.substr(0, size);
      rest.remove_prefix(size);
      return text;
    };
    AckTexts texts;
    texts.reply = next(ack.reply_size);
    texts.extra = next(ack.extra_size);
    texts.subject = next(ack.subject_size);
    texts.headers = next(ack.headers_size);
    texts.payload = next(ack.payload_size);
    return texts;
  }
  void pop() {
    read_ += size_of(entries_.front());
    entries_.pop_front();
    if (entries_.empty()) {
      if (bytes_.capacity() > kKeep) std::string().swap(bytes_);
      if (told_.capacity() > kKeep) std::string().swap(told_);
      bytes_.clear();
      read_ = 0;
    } else if (read_ > bytes_.size() / 2 && read_ > kCompact) {
      bytes_.erase(0, read_);
      read_ = 0;
    }
  }

  size_t memory_bytes() const { return entries_.size() * sizeof(PendingAck) + bytes_.size(); }

  std::deque<PendingAck>& entries() { return entries_; }

 private:
  static constexpr size_t kCompact = 64 * 1024, kKeep = 1024 * 1024;

  static size_t size_of(const PendingAck& ack) {
    return size_t{ack.reply_size} + ack.extra_size + ack.subject_size + ack.headers_size +
           ack.payload_size;
  }

  std::deque<PendingAck> entries_;
  std::string bytes_;
  std::string told_;  // what texts() shows
  size_t read_ = 0;   // where front()'s texts begin
};

}  // namespace pipit::js
