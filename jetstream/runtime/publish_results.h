// PublishResults: tells one subscriber of an account what the account's streams have decided about the messages that it receives, too.
// MQTT uses it to queue for its sessions exactly the messages that a stream accepts as new.
//
// A stream accepts a message when it appends it, which is before the commit. Inline, because a host is also built without JetStream.
#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/runtime/copy_ledger.h"

namespace pipit::js {

struct PublishResult {
  enum class Kind : uint8_t {
    unknown,    // no decision to report, but the subscriber will still receive the message
    postponed,  // the stream waits for a read or for the rest of a batch; another result follows
    accepted,
    duplicate,
    rejected,
  };
  Kind kind = Kind::unknown;
  // The address of the subject, which all receivers of one publish share. Null in the result that follows `postponed`.
  const void* message = nullptr;
  std::shared_ptr<const void> buffer = {};  // keeps other messages from reusing that address
  const void* report = nullptr;  // the same for `postponed` and the result that follows it
  bool by_outbox = false;
  AcceptedMessage accepted = {};
};

// Any thread.
class PublishResults : public std::enable_shared_from_this<PublishResults> {
 public:
  static constexpr uint32_t kNobody = UINT32_MAX;

  // `wake` is called with a lock held when take() has something new. Null discards all results.
  void listen(std::function<void()> wake) {
    const std::lock_guard lock(mutex_);
    wake_ = std::move(wake);
    results_.clear();
  }
  void add(PublishResult result) {
    const std::lock_guard lock(mutex_);
    if (!wake_) return;
    results_.push_back(std::move(result));
    if (results_.size() == 1) wake_();
  }
  std::vector<PublishResult> take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(results_, {});
  }
  bool may_have_interest() const { return ledger.assumes_interest || subscriber != kNobody; }

  // The subscriber's slot on the first reactor; kNobody while it wants no messages.
  std::atomic<uint32_t> subscriber{kNobody};
  CopyLedger ledger;

 private:
  std::mutex mutex_;
  std::function<void()> wake_;
  std::vector<PublishResult> results_;
};

// Accompanies one message through its stream, on that reactor. If its last owner releases it without a decision, on any thread, it
// reports the message as rejected.
class PublishReport : public std::enable_shared_from_this<PublishReport> {
 public:
  // What the stream notes if it appends the message.
  struct Owed {
    CopyReason reason = CopyReason::none;
    std::string subject;  // as it was published
    bool by_link = false;
    bool skips_groups = false;  // as in OwedMessage
  };

  // `results` is null if the subscriber does not receive the message.
  PublishReport(std::shared_ptr<PublishResults> results, PublishResult result)
      : results_(std::move(results)), result_(std::move(result)) {}
  PublishReport(const PublishReport&) = delete;
  ~PublishReport() { send(PublishResult::Kind::rejected); }

  static std::shared_ptr<PublishReport> keep(PublishReport* report) {
    return report == nullptr ? nullptr : report->shared_from_this();
  }
  // Has no effect after a decision.
  void postpone() { send(PublishResult::Kind::postponed); }
  void accept(AcceptedMessage message) {
    result_.accepted = std::move(message);
    send(PublishResult::Kind::accepted);
    results_.reset();
  }
  void mark_duplicate() {
    send(PublishResult::Kind::duplicate);
    results_.reset();
  }

  Owed owed;

 private:
  [[gnu::noinline]] void send(PublishResult::Kind kind) {
    if (results_ == nullptr) return;
    result_.kind = kind;
    result_.report = this;
    results_->add(std::exchange(result_, PublishResult{.by_outbox = result_.by_outbox}));
  }

  std::shared_ptr<PublishResults> results_;
  PublishResult result_;
};

}  // namespace pipit::js
