// ConsumerRenewal: gives a mirror or source on an edge without a domain a new consumer at its origin after each start.
//
// Such an edge cannot tell whether it is a clone, and clones that shared a consumer would acknowledge each other's messages.
// The order of the steps ensures that a crash neither releases a message nor forgets a consumer:
//
// 1. Store both names, once the origin is reachable.
// 2. RemoteOrigin creates the new consumer.
// 3. Wait until the replaced one has no reader. A work queue would keep the copied messages that it has not acknowledged forever,
//    because nats-server deletes a job only on an acknowledgement that leaves no consumer waiting for it. So if the new consumer
//    has passed such messages, delete it, and let RemoteOrigin create it again from the first of them. Its acknowledgements wait
//    for the replies of steps 3 and 4. An interest stream needs no such step, and would lose the consumer's backlog.
// 4. Delete the replaced one. No start draws another name until the origin has confirmed that.
//
// After a crash, the origin may take the old link for a reader until that link times out. So only a consumer that advances, or
// that changes its reader, counts as another server's, and is never deleted.
//
// Step 4 also deletes the consumer of a source whose filter or transforms have changed. Step 3 then repeats only the
// deliveries of the new consumer, because a wider filter would acknowledge earlier messages that were never copied.
//
// One thread at a time: that of Followers.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "jetstream/follow/remote_consumer_name.h"
#include "jetstream/follow/remote_wire.h"
#include "protocol/jetstream/api_requests.h"

namespace pipit::js {

struct FollowerWorld;

// The filters of the consumer by which `source` is read; empty: all subjects.
std::vector<std::string> consumer_filters_of(const StreamSource& source);

class ConsumerRenewal {
 public:
  using SubjectOf = std::function<std::string(const api::Request&)>;

  // The references outlive this. `subject_of` addresses a request to the origin's API.
  ConsumerRenewal(FollowerWorld& world, const StreamSetup& stream, const StreamSource& source,
                  RemoteConsumerName& name, SubjectOf subject_of);

  // Call it before each request for the consumer. `subject` is that of such a request. False: the name is not stored yet.
  bool prepare(const std::string& subject);
  // The consumer of the current name is open. `is_durable`: false if the origin deletes unused consumers by itself.
  // `start_seq` is its opt_start_seq. The messages before `proven_end` can be recognised as copied; it is 0 if none can.
  void on_opened(bool is_durable, uint64_t start_seq, uint64_t proven_end);
  // True while the open consumer must not acknowledge. A request without a reply ends this after ten seconds.
  bool defers_acks() const { return defers_acks_; }
  // Call it when a delivery reports a backlog. It restarts the ten seconds, because the reply may arrive after that backlog.
  void on_backlog(int64_t now_ns);
  // The open consumer has acknowledged its deliveries. `first_seq` is the sequence of its first one.
  void on_acknowledged(uint64_t first_seq);
  // Call it regularly while that consumer is open. If step 3 has deleted it, this returns the sequence at which it has to
  // begin again; otherwise 0.
  [[nodiscard]] uint64_t tend(int64_t now_ns);
  // [any thread] Ends the subscription for replies.
  void close() { wire_->close({}); }

  // The replaced consumer, if the origin refuses or ignores the requests for its deletion; otherwise empty.
  const std::string& undeleted() const { return undeleted_; }

 private:
  // What changes in a consumer only while it has a live reader.
  struct Activity {
    std::string deliver_subject;
    uint64_t acknowledged = 0;
    bool operator==(const Activity&) const = default;
  };

  enum class Question : uint8_t { replaced_info, retention, current_deletion, replaced_deletion };

  void ask(Question question, int64_t now_ns);
  uint64_t hear(const std::string& body, int64_t now_ns);
  void judge(const Activity& activity, bool is_bound, int64_t now_ns);
  void finish(bool is_gone);
  void report_undeleted(const std::string& cause);

  FollowerWorld& world_;
  const StreamSetup& stream_;
  const StreamSource& source_;
  RemoteConsumerName& name_;
  const SubjectOf subject_of_;
  const std::shared_ptr<RemoteWire> wire_;
  std::optional<store::Ticket> ticket_;  // of the record with the new name, until it is durable
  std::string reply_;       // the same for repeats of a request, so that late replies count
  std::string unanswered_;  // the subject of the open request
  int64_t due_ns_ = 0;      // of the next request
  std::optional<Activity> first_seen_;  // while the replaced consumer had a reader
  std::string undeleted_;
  Question question_ = Question::replaced_info;  // of the latest request
  bool defers_acks_ = false;
  bool has_repeated_ = false;  // step 3 has run, so later acknowledgements do not trigger it again
  bool lacks_retention_ = false;  // the origin has not answered that question
  bool is_inherited_ = true;      // an earlier start may have acknowledged by the current consumer
  uint64_t start_seq_ = 0;  // the open consumer will not deliver the proven copies before this one
  uint64_t acknowledged_from_ = UINT64_MAX;  // by the current consumer, since this start
  uint64_t repeat_from_ = UINT64_MAX;        // the sequence for step 3; UINT64_MAX: none
};

}  // namespace pipit::js
