// HubLookup: asks the JetStream API of the hub for the streams of an outbox, and for the messages that these have.
//
// A lookup lists the streams, and then runs a SubjectSearch for each subject that is in doubt. If the link closes or the
// hub fails to answer, the next lookup resumes these searches.
//
// Lives on the reactor of the link. No callback is called inside the function that has started its request.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/jetstream.h"
#include "pipit/message.h"
#include "pipit/result.h"
#include "protocol/jetstream/api_requests.h"
#include "server/parts/outbox/hub_streams.h"
#include "server/parts/outbox/outbox_marks.h"
#include "server/parts/outbox/reply_filter.h"
#include "server/parts/outbox/subject_search.h"

namespace pipit {

class OutboundLeafLink;
class Reactor;

class HubLookup : public std::enable_shared_from_this<HubLookup> {
 public:
  struct Events {
    // HubStreams has the new list. Returns the subjects to look up, each with the `lowest` of its SubjectSearch.
    std::function<std::map<std::string, uint64_t>()> on_listed;
    std::function<void(const std::string& subject, OutboxMarks::Findings)> on_found;
    std::function<void()> on_done;
    // The lookup has ended with an error that may pass, as while a cluster elects leaders.
    std::function<void(const Error&, int64_t failing_for_ns)> on_failed;
  };

  // `inbox` begins the reply subjects. `streams` and `marks` outlive this.
  HubLookup(Reactor& home, std::string inbox, HubStreams& streams, const OutboxMarks& marks,
            Events events);

  // Drops all requests. `link` lives until the next call; null: there is none.
  void set_link(OutboundLeafLink* link);
  // Begins a lookup for an outbox with these subjects. It needs a link, and replaces a running lookup.
  void begin(const std::vector<std::string>& patterns);
  // Also forgets interrupted searches. Call it before sending a message.
  void cancel();
  // Ends the running lookup, because the hub does not answer.
  void time_out();
  // Lookups that have failed so far do not count towards the time after which the hub is not asked any more.
  void forget_failures() { failing_ns_ = 0; }
  // Calls `then` with the subject of a stored message, if the hub returns it. Needs a link, and is not part
  // of a lookup.
  void get_subject(std::string_view stream, uint64_t seq,
                   std::function<void(const std::string&)> then);
  // Like get_subject(), but reports the subject's newest sequence, or 0. Does nothing if no listed stream has the subject.
  void get_last_seq(const std::string& subject, std::function<void(uint64_t)> then);
  // Queries the hub, or the replier's own domain if `is_remote`, and passes the result to replies().
  void identify_stream(const ReplyFilter::Replier& replier, bool is_remote);
  // Calls `then` after the next result of identify_stream(). If too many calls wait, the oldest is dropped.
  void after_identification(std::function<void()> then);
  // `name`: the reply subject after the inbox. Returns false if the message is not a reply to this class.
  bool on_answer(std::string_view name, const MessageView& message);

  ReplyFilter& replies() { return replies_; }
  bool is_running() const { return is_running_; }
  // False if the hub has refused to list its streams, or was never asked.
  bool hub_lists() const { return hub_lists_; }
  int64_t begun_ns() const { return begun_ns_; }
  // True if nothing at the hub subscribes to its JetStream API. nats-server announces the API even for an account without
  // JetStream, so this is also true if a lookup has timed out and none was ever answered on this link. Needs a link.
  bool is_api_absent() const;
  // When the lookup began, or got its last answer.
  int64_t answered_ns() const { return answered_ns_; }

 private:
  using Then = std::function<void(const Result<MessageView>&)>;
  using Requests = std::map<std::string, Then, std::less<>>;  // by the end of their reply subject
  struct Step {
    std::string subject;
    SubjectSearch::Query query = {};
  };
  struct Search {
    SubjectSearch state;
    uint64_t lowest = 0;
    int64_t created_ns = 0;  // the stream's creation time
    uint64_t last_seq = 0;   // the stream's end when the search began
  };

  void interrupt();
  void begin_searches();
  void ask(Requests& requests, const js::api::Request& request, Then then,
           const std::string& other_domain = {});
  void complete(std::string_view name, const Result<MessageView>& answer);
  bool fail_if_temporary(const Error& error);
  void on_streams(const Result<MessageView>& answer);
  void run_steps();
  void on_message(uint64_t number, const Result<MessageView>& answer);
  void advance(const std::string& subject, const std::vector<SubjectSearch::Query>& queries);

  Reactor& home_;
  const std::string inbox_;
  HubStreams& streams_;
  const OutboxMarks& marks_;
  const Events events_;
  OutboundLeafLink* link_ = nullptr;
  bool is_running_ = false, hub_lists_ = false;
  bool has_answered_ = false, has_timed_out_ = false;  // on this link
  int64_t begun_ns_ = 0, answered_ns_ = 0;
  int64_t failing_ns_ = 0;     // since when lookups fail; 0: they do not
  int64_t mute_until_ns_ = 0;  // the hub is not asked, because it did not answer for long
  uint64_t last_request_ = 0;
  Requests requests_, subject_requests_;  // of the lookup, and of the get_...() calls
  Requests identifications_;
  std::deque<std::function<void()>> after_identification_;
  std::vector<HubStreams::Stream> listed_;
  std::vector<ReplyFilter::Listed> acknowledging_;  // those of `listed_` without no_ack
  ReplyFilter replies_;
  std::vector<Step> steps_;
  std::map<uint64_t, Step> asked_;          // steps without an answer, by a rising number
  std::map<std::string, Search> searches_;  // by subject
  // The requests and bytes that this lookup has spent on subjects that other publishers share.
  size_t scan_requests_ = 0, scan_bytes_ = 0;
  size_t largest_answer_ = 0;  // bytes
};

}  // namespace pipit
