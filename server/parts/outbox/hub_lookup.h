// HubLookup: asks the JetStream API of the hub for the streams of an outbox, and for the messages that these have.
//
// A lookup lists the streams, and then gets the newest message of each subject that is in doubt. If the mark of that message
// does not cover all earlier ones (outbox_marks.h), the lookup also reads those that the hub has stored shortly before it.
//
// Lives on the reactor of the link. No callback is called inside the function that has started its request.
#pragma once
#include <cstddef>
#include <cstdint>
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

namespace pipit {

class OutboundLeafLink;
class Reactor;

class HubLookup : public std::enable_shared_from_this<HubLookup> {
 public:
  struct Events {
    // HubStreams has the new list. Returns the subjects to look up.
    std::function<std::vector<std::string>()> on_listed;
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
  void cancel();
  // Ends the running lookup, because the hub does not answer.
  void time_out();
  // Lookups that have failed so far do not count towards the time after which the hub is not asked any more.
  void forget_failures() { failing_ns_ = 0; }
  // Calls `then` with the subject of a stored message, unless the hub does not return it. It needs a link, and is no part
  // of a lookup.
  void get_subject(std::string_view stream, uint64_t seq,
                   std::function<void(const std::string&)> then);
  // `name`: the reply subject after the inbox. False: the message is no answer to a request of this class.
  bool on_answer(std::string_view name, const MessageView& message);

  bool is_running() const { return is_running_; }
  // False if the hub has refused to list its streams, or was never asked.
  bool hub_lists() const { return hub_lists_; }
  int64_t begun_ns() const { return begun_ns_; }
  // When the lookup began, or got its last answer.
  int64_t answered_ns() const { return answered_ns_; }

 private:
  using Then = std::function<void(const Result<MessageView>&)>;
  using Requests = std::map<std::string, Then, std::less<>>;  // by the end of their reply subject
  // Asks for the first message of a subject in [from, end); `from` 0: for its newest message.
  struct Step {
    std::string subject;
    uint64_t from = 0, end = 0;
  };
  struct Search {
    OutboxMarks::Findings findings;
    size_t steps = 1;     // that are not answered yet
    size_t messages = 0;  // that the hub has returned
  };

  void ask(Requests& requests, const js::api::Request& request, Then then);
  void complete(std::string_view name, const Result<MessageView>& answer);
  bool fail_if_temporary(const Error& error);
  void on_streams(const Result<MessageView>& answer);
  void run_steps();
  void on_message(const Step& step, const Result<MessageView>& answer);
  void add_steps(const std::string& subject, uint64_t from, uint64_t end);

  Reactor& home_;
  const std::string inbox_;
  HubStreams& streams_;
  const OutboxMarks& marks_;
  const Events events_;
  OutboundLeafLink* link_ = nullptr;
  bool is_running_ = false, hub_lists_ = false;
  int64_t begun_ns_ = 0, answered_ns_ = 0;
  int64_t failing_ns_ = 0;     // since when lookups fail; 0: they do not
  int64_t mute_until_ns_ = 0;  // the hub is not asked, because it did not answer for long
  uint64_t last_request_ = 0;
  Requests requests_, subject_requests_;  // of the lookup, and of get_subject()
  std::vector<HubStreams::Stream> listed_;
  std::vector<Step> steps_;
  std::map<std::string, Search> searches_;  // by subject
};

}  // namespace pipit
