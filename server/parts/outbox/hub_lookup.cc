#include "server/parts/outbox/hub_lookup.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "pipit/options.h"
#include "protocol/headers.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/json_reader.h"
#include "protocol/message_ids.h"
#include "protocol/to_size.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/stream_records.h"
#include "server/parts/leaf/remotes/outbound_leaf_link.h"

namespace pipit {
namespace {

constexpr const char* kLookup = "outbox";
constexpr size_t kAskedAtOnce = 256;
// Of one subject. An outbox needs far fewer, unless others publish to that subject, too.
constexpr size_t kMostSearched = 8192;
// For so long a hub may fail to answer, as while it elects leaders. Then it is not asked for a while.
constexpr int64_t kFailingNs = 60 * kNsPerSecond, kMuteNs = 600 * kNsPerSecond;

using JsonMembers = std::map<std::string, proto::JsonText, std::less<>>;

template <class Value>
Value parse_json_as(std::string_view text) {
  Value value;
  if (!text.empty()) proto::JsonReader(text, false).read(value);
  return value;
}

// `list` is the answer to STREAM.LIST. A standalone server omits `cluster` from a stream's info, or names only a leader there.
bool lists_clustered_stream(std::string_view list) {
  const auto streams =
      parse_json_as<std::vector<proto::JsonText>>(parse_json_as<JsonMembers>(list)["streams"].text);
  return std::ranges::any_of(streams, [](const proto::JsonText& stream) {
    const auto cluster =
        parse_json_as<JsonMembers>(parse_json_as<JsonMembers>(stream.text)["cluster"].text);
    return cluster.size() > cluster.count("leader");
  });
}

HubStreams::Stream hub_stream_of(const StreamInfo& info, bool is_clustered) {
  const StreamConfig& config = info.config;
  const bool renames = config.more.find(R"("subject_transform")") != std::string::npos;
  std::string republished = republished_subjects(config);
  // The pattern applies to the new subjects.
  if (renames && !republished.empty()) republished = ">";
  return {.name = config.name,
          .subjects = config.subjects,
          .keeps = config.retention == Retention::limits && !renames,
          .max_message = static_cast<size_t>(std::max(config.max_msg_size, 0)),
          .max_per_subject = to_size(std::max<int64_t>(config.max_msgs_per_subject, 0)),
          .republished = std::move(republished),
          .last_seq = info.last_seq,
          .is_standalone = !is_clustered};
}

}  // namespace

HubLookup::HubLookup(Reactor& home, std::string inbox, HubStreams& streams,
                     const OutboxMarks& marks, Events events)
    : home_(home),
      inbox_(std::move(inbox)),
      streams_(streams),
      marks_(marks),
      events_(std::move(events)) {}

void HubLookup::set_link(OutboundLeafLink* link) {
  cancel();
  subject_requests_.clear();
  link_ = link;
  failing_ns_ = mute_until_ns_ = 0;
}

void HubLookup::cancel() {
  is_running_ = false;
  requests_.clear();
  listed_.clear();
  steps_.clear();
  searches_.clear();
}

// ---- Requests.

// Errc::denied: the hub will never answer.
void HubLookup::ask(Requests& requests, const js::api::Request& request, Then then) {
  const std::string name = "?" + std::to_string(++last_request_);
  requests[name] = std::move(then);
  const std::string& domain = link_->domain();
  const std::string subject =
      domain.empty() ? request.subject() : request.subject("$JS." + domain + ".API.");
  const LeafLink::Reach reach = link_->reach(subject);
  const bool is_mute = home_.now_ns() < mute_until_ns_;
  if (reach == LeafLink::Reach::somebody && !is_mute) {
    const std::string reply = inbox_ + name;
    link_->forward({.subject = subject, .reply = reply, .bytes = request.body});
    return;
  }
  // A hub without a domain keeps its API to itself. That of another one may be about to start.
  const bool is_final = is_mute || reach == LeafLink::Reach::denied || domain.empty();
  const Error error{is_final ? Errc::denied : Errc::timeout, 0, kLookup,
                    "its JetStream is not there"};
  home_.mailbox().post([weak = weak_from_this(), name, error] {
    if (const auto self = weak.lock()) self->complete(name, error);
  });
}

bool HubLookup::on_answer(std::string_view name, const MessageView& message) {
  if (!name.starts_with('?')) return false;
  // Subscribers of all subjects get the requests, too.
  if (message.payload.find("io.nats.jetstream.api") != std::string_view::npos)
    complete(name, message);
  return true;
}

void HubLookup::complete(std::string_view name, const Result<MessageView>& answer) {
  Requests& requests = requests_.contains(name) ? requests_ : subject_requests_;
  const auto found = requests.find(name);
  if (found == requests.end()) return;
  const Then then = std::move(found->second);
  requests.erase(found);
  answered_ns_ = home_.now_ns();
  then(answer);
}

void HubLookup::get_subject(std::string_view stream, uint64_t seq,
                            std::function<void(const std::string&)> then) {
  ask(subject_requests_, js::api::get_message(stream, {.seq = seq}),
      [then = std::move(then)](const Result<MessageView>& answer) {
        if (!answer.ok()) return;
        if (const auto message = read_stored_message(answer.value().payload, kLookup))
          then(message.value().subject);
      });
}

// False: another lookup would get the same error.
bool HubLookup::fail_if_temporary(const Error& error) {
  if ((error.code != Errc::timeout && error.api_code < 500) ||
      error.api_error == static_cast<uint16_t>(js::JsErr::not_enabled_for_account))
    return false;
  const int64_t now = home_.now_ns();
  cancel();
  if (failing_ns_ == 0) failing_ns_ = now;
  if (now - failing_ns_ > kFailingNs) mute_until_ns_ = now + kMuteNs;
  events_.on_failed(error, now - failing_ns_);
  return true;
}

void HubLookup::time_out() {
  fail_if_temporary(Error{Errc::timeout, 0, kLookup, "its JetStream does not answer"});
}

// ---- The list of streams.

void HubLookup::begin(const std::vector<std::string>& patterns) {
  cancel();
  is_running_ = hub_lists_ = true;
  answered_ns_ = begun_ns_ = home_.now_ns();
  for (const std::string& pattern : patterns)
    ask(requests_, js::api::list_streams(pattern),
        [this](const Result<MessageView>& answer) { on_streams(answer); });
}

void HubLookup::on_streams(const Result<MessageView>& answer) {
  const auto page = answer.ok() ? read_streams(answer.value().payload, kLookup)
                                : Result<Page<StreamInfo>>(answer.error());
  if (!page.ok() && fail_if_temporary(page.error())) return;
  hub_lists_ = hub_lists_ && page.ok();
  if (page.ok()) {
    // A cluster only gives the names of streams that have no leader.
    if (page.value().missing > 0) {
      fail_if_temporary(Error{Errc::timeout, 0, kLookup, "a stream has no leader"});
      return;
    }
    const bool is_clustered = lists_clustered_stream(answer.value().payload);
    for (const StreamInfo& stream : page.value().records)
      listed_.push_back(hub_stream_of(stream, is_clustered));
  }
  if (!requests_.empty()) return;
  streams_.set(std::exchange(listed_, {}));
  for (std::string& subject : events_.on_listed()) {
    // A stream that is not listed may be behind the hub, or in another account.
    if (streams_.listed(subject) == nullptr)
      events_.on_found(subject, {});
    else
      steps_.push_back({.subject = std::move(subject)});
  }
  run_steps();
}

// ---- Messages.

// The newest step runs first, so only few searches are incomplete at a time.
void HubLookup::run_steps() {
  while (!steps_.empty() && requests_.size() < kAskedAtOnce) {
    const Step step = std::move(steps_.back());
    steps_.pop_back();
    js::MessageGetRequest query{.seq = step.from};
    (step.from == 0 ? query.last_by_subject : query.next_by_subject) = step.subject;
    ask(requests_, js::api::get_message(streams_.listed(step.subject)->name, query),
        [this, step](const Result<MessageView>& answer) { on_message(step, answer); });
  }
  if (!requests_.empty()) return;
  cancel();
  failing_ns_ = 0;
  events_.on_done();
}

// Each answer halves the rest of its range, so a search of n messages takes about log2(n) round trips.
void HubLookup::add_steps(const std::string& subject, uint64_t from, uint64_t end) {
  if (from >= end) return;
  const uint64_t middle = from + (end - from) / 2;
  for (const Step& half : {Step{subject, from, middle}, Step{subject, middle, end}}) {
    if (half.from == half.end) continue;
    steps_.push_back(half);
    ++searches_[subject].steps;
  }
}

void HubLookup::on_message(const Step& step, const Result<MessageView>& answer) {
  const auto found = answer.ok() ? read_stored_message(answer.value().payload, kLookup)
                                 : Result<StoredMessage>(answer.error());
  if (!found.ok() && fail_if_temporary(found.error())) return;
  const HubStreams::Stream& stream = *streams_.listed(step.subject);
  Search& search = searches_[step.subject];
  OutboxMarks::Findings& findings = search.findings;
  const bool is_answered = found.ok() || found.error().api_error == kNoMessageFound;
  if (step.from == 0) findings.is_complete = findings.has_all_ids = is_answered && stream.keeps;
  if (!is_answered || search.messages >= kMostSearched) {
    findings.has_all_ids = false;
  } else if (found.ok() && (step.from == 0 || found.value().seq < step.end)) {
    const StoredMessage& message = found.value();
    const std::string_view id = proto::header_value(message.headers, "Nats-Msg-Id").value_or("");
    findings.ids.emplace(id);
    // A link with `rooms` has removed the scope with which the outbox has sent it.
    findings.ids.emplace(proto::scoped_id(proto::sender_in(message.headers), id));
    // The limit may have deleted messages that the search does not find.
    if (++search.messages == stream.max_per_subject) findings.has_all_ids = false;
    if (step.from != 0) {
      add_steps(step.subject, std::max(step.from, message.seq) + 1, step.end);
    } else {
      findings.newest = message.headers;
      if (const std::optional<uint64_t> after = marks_.search_after(message.headers)) {
        // Otherwise the stream was made again in between.
        findings.has_all_ids = findings.has_all_ids && *after < message.seq;
        add_steps(step.subject, *after + 1, message.seq);
      }
    }
  }
  if (--search.steps == 0)
    events_.on_found(step.subject, std::move(searches_.extract(step.subject).mapped().findings));
  run_steps();
}

}  // namespace pipit
