#include "server/parts/outbox/hub_lookup.h"

#include <algorithm>
#include <utility>

#include "pipit/options.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/json_reader.h"
#include "protocol/to_size.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/stream_records.h"
#include "server/parts/leaf/remotes/outbound_leaf_link.h"

namespace pipit {
namespace {

constexpr const char* kLookup = "outbox";
// Many large answers at once would make the hub close a slow link.
constexpr size_t kAskedAtOnce = 256, kAnswerBytesAtOnce = 2u << 20;
// A whole fleet may search at the same time, and nats-server drops all queued API requests when it has 10,000.
constexpr size_t kScannedAtOnce = 32;
// The limits of one lookup for all subjects that other publishers share.
constexpr size_t kMostScanRequests = 20'000, kMostScanBytes = 16u << 20;
// A hub may fail to answer for kFailingNs, for example during an election. After that, it is not
// queried for kMuteNs.
constexpr int64_t kFailingNs = 60 * kNsPerSecond, kMuteNs = 600 * kNsPerSecond;
// Limits the open queries about other streams, and the replies that wait for them.
constexpr size_t kMaxUnidentified = 1024;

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

// A hub without a domain may forward the request to another server. A cluster omits its domain from the list.
std::optional<std::string> domain_of_list(std::string_view list, const OutboundLeafLink& link) {
  if (!link.domain().empty()) return link.domain();
  const auto streams =
      parse_json_as<std::vector<proto::JsonText>>(parse_json_as<JsonMembers>(list)["streams"].text);
  if (streams.empty()) return std::nullopt;
  auto domain =
      parse_json_as<std::string>(parse_json_as<JsonMembers>(streams.front().text)["domain"].text);
  if (domain.empty() && !link.has_jetstream()) return std::nullopt;
  return domain;
}

bool has_stream_flag(const StreamConfig& config, const char* name) {
  return parse_json_as<JsonMembers>("{" + config.more + "}")[name].text == "true";
}

HubStreams::Stream hub_stream_of(const StreamInfo& info, bool is_clustered) {
  const StreamConfig& config = info.config;
  const bool renames = has_member(config.more, "subject_transform");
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
          .is_standalone = !is_clustered,
          .allows_batches = has_stream_flag(config, "allow_batched"),
          .created_ns = info.created.time_since_epoch().count()};
}

std::string subject_in_domain(const js::api::Request& request, const std::string& domain) {
  return domain.empty() ? request.subject() : request.subject("$JS." + domain + ".API.");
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
  interrupt();
  subject_requests_.clear();
  identifications_.clear();
  after_identification_.clear();
  link_ = link;
  if (link != nullptr) replies_.begin_link(link->domain());
  failing_ns_ = mute_until_ns_ = 0;
  has_answered_ = has_timed_out_ = false;
}

void HubLookup::interrupt() {
  is_running_ = false;
  requests_.clear();
  listed_.clear();
  acknowledging_.clear();
  for (auto& [number, step] : asked_) steps_.push_back(std::move(step));
  scan_requests_ -= std::min(scan_requests_, asked_.size());
  asked_.clear();
}

void HubLookup::cancel() {
  interrupt();
  steps_.clear();
  searches_.clear();
  scan_requests_ = scan_bytes_ = largest_answer_ = 0;
}

// ---- Requests.

bool HubLookup::is_api_absent() const {
  if (has_timed_out_ && !has_answered_) return true;
  return link_->reach(subject_in_domain(js::api::list_streams(">"), link_->domain())) ==
         LeafLink::Reach::nobody;
}

// Errc::denied: the hub will never answer.
void HubLookup::ask(Requests& requests, const js::api::Request& request, Then then,
                    const std::string& other_domain) {
  const std::string name = "?" + std::to_string(++last_request_);
  requests[name] = std::move(then);
  const std::string& domain = other_domain.empty() ? link_->domain() : other_domain;
  const std::string subject = subject_in_domain(request, domain);
  const LeafLink::Reach reach = link_->reach(subject);
  const bool is_mute = home_.now_ns() < mute_until_ns_;
  if (reach == LeafLink::Reach::somebody && !is_mute) {
    const std::string reply = inbox_ + name;
    link_->forward({.subject = subject, .reply = reply, .bytes = request.body});
    return;
  }
  // A hub without a domain may not expose its API. A hub with a domain may still be starting
  // JetStream.
  const bool is_final = is_mute || reach == LeafLink::Reach::denied || domain.empty();
  const Error error{is_final ? Errc::denied : Errc::timeout, 0, kLookup,
                    "its JetStream is unavailable"};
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
  Requests& requests = requests_.contains(name)          ? requests_
                       : identifications_.contains(name) ? identifications_
                                                         : subject_requests_;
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

void HubLookup::get_last_seq(const std::string& subject, std::function<void(uint64_t)> then) {
  const HubStreams::Stream* const stream = streams_.listed(subject);
  if (stream == nullptr) return;
  js::MessageGetRequest query;
  query.last_by_subject = subject;
  ask(subject_requests_, js::api::get_message(stream->name, query),
      [then = std::move(then)](const Result<MessageView>& answer) {
        if (!answer.ok()) return;
        const auto message = read_stored_message(answer.value().payload, kLookup);
        if (message.ok() || message.error().api_error == kNoMessageFound)
          then(message.ok() ? message.value().seq : 0);
      });
}

// The request to the hub is one that the edge's user needs anyway, and returns no message. A message trace would show a mapping
// directly, but nats-server 2.10 stores the probe, and later versions require the permission to publish to the inbox.
void HubLookup::identify_stream(const ReplyFilter::Replier& replier, bool is_remote) {
  using Relation = ReplyFilter::Relation;
  constexpr size_t kMaxNameBytes = 512;
  const std::string names = replier.name + replier.domain;
  if (home_.now_ns() < mute_until_ns_ || replier.name.empty() ||
      (is_remote && replier.domain.empty()) || names.size() > kMaxNameBytes ||
      names.find_first_of(" \t\r\n.*>") != names.npos)
    return replies_.set_relation(replier, Relation::unrelated, {});
  if (identifications_.size() >= kMaxUnidentified) identifications_.clear();
  const auto on_result = [this, replier, is_remote](const Result<MessageView>& answer) {
    const auto error = answer.ok() ? js::read_api_error(answer.value().payload) : std::nullopt;
    Relation relation = Relation::unrelated;
    std::vector<std::string> subjects;
    if (is_remote) {
      if (answer.ok())
        if (const auto info = read_stream_info(answer.value().payload, kLookup))
          subjects = info.value().config.subjects;
      if (!subjects.empty()) relation = Relation::remote;
    } else if (answer.ok() ? error && error->is(js::JsErr::stream_not_found)
                           : answer.error().code == Errc::denied) {
      if (!replier.domain.empty() && replier.domain == link_->domain())
        relation = Relation::imported;
    } else if (answer.ok() && (!error || error->code < 500)) {
      relation = Relation::sibling;
    }
    replies_.set_relation(replier, relation, std::move(subjects));
    for (const auto& then : std::exchange(after_identification_, {})) then();
  };
  ask(identifications_,
      is_remote ? js::api::stream_info(replier.name)
                : js::api::get_message(replier.name, {.seq = INT64_MAX}),
      on_result, is_remote ? replier.domain : std::string());
}

void HubLookup::after_identification(std::function<void()> then) {
  if (after_identification_.size() >= kMaxUnidentified) after_identification_.pop_front();
  after_identification_.push_back(std::move(then));
}

// False: another lookup would get the same error.
bool HubLookup::fail_if_temporary(const Error& error) {
  if ((error.code != Errc::timeout && error.api_code < 500) ||
      error.api_error == static_cast<uint16_t>(js::JsErr::not_enabled_for_account))
    return false;
  const int64_t now = home_.now_ns();
  interrupt();
  if (failing_ns_ == 0) failing_ns_ = now;
  if (now - failing_ns_ > kFailingNs) mute_until_ns_ = now + kMuteNs;
  events_.on_failed(error, now - failing_ns_);
  return true;
}

void HubLookup::time_out() {
  has_timed_out_ = true;
  fail_if_temporary(Error{Errc::timeout, 0, kLookup, "its JetStream does not answer"});
}

// ---- The list of streams.

void HubLookup::begin(const std::vector<std::string>& patterns) {
  interrupt();
  is_running_ = hub_lists_ = true;
  answered_ns_ = begun_ns_ = home_.now_ns();
  for (const std::string& pattern : patterns)
    ask(requests_, js::api::list_streams(pattern),
        [this](const Result<MessageView>& answer) { on_streams(answer); });
}

void HubLookup::on_streams(const Result<MessageView>& answer) {
  has_answered_ = has_answered_ || answer.ok();
  const auto page = answer.ok() ? read_streams(answer.value().payload, kLookup)
                                : Result<Page<StreamInfo>>(answer.error());
  constexpr uint16_t kClusterUnavailable = 10008;
  if (page.ok() ? page.value().missing > 0 : page.error().api_error == kClusterUnavailable)
    replies_.note_election();
  if (!page.ok() && fail_if_temporary(page.error())) return;
  hub_lists_ = hub_lists_ && page.ok();
  if (page.ok()) {
    // A cluster only gives the names of streams that have no leader.
    if (page.value().missing > 0) {
      fail_if_temporary(Error{Errc::timeout, 0, kLookup, "a stream has no leader"});
      return;
    }
    const bool is_clustered = lists_clustered_stream(answer.value().payload);
    const auto domain = domain_of_list(answer.value().payload, *link_);
    for (const StreamInfo& stream : page.value().records) {
      listed_.push_back(hub_stream_of(stream, is_clustered));
      if (!has_stream_flag(stream.config, "no_ack"))
        acknowledging_.push_back({stream.config.name, domain, stream.config.subjects});
    }
  }
  if (!requests_.empty()) return;
  // A hub that has stopped answering still has its streams.
  if (begun_ns_ >= mute_until_ns_) replies_.set_list(std::exchange(acknowledging_, {}));
  streams_.set(std::exchange(listed_, {}));
  begin_searches();
  run_steps();
}

void HubLookup::begin_searches() {
  auto interrupted = std::exchange(searches_, {});
  std::vector<Step> interrupted_steps = std::exchange(steps_, {});
  for (const auto& [subject, lowest] : events_.on_listed()) {
    // An unlisted stream may be on a server beyond the hub, or in another account.
    const HubStreams::Stream* const stream = streams_.listed(subject);
    if (stream == nullptr) {
      events_.on_found(subject, {});
      continue;
    }
    const auto old = interrupted.find(subject);
    if (old != interrupted.end() && old->second.lowest <= lowest &&
        old->second.created_ns == stream->created_ns && old->second.last_seq <= stream->last_seq) {
      searches_.insert(interrupted.extract(old));
      continue;
    }
    searches_.try_emplace(subject, Search{{marks_, *stream, lowest, link_->max_message()},
                                          lowest,
                                          stream->created_ns,
                                          stream->last_seq});
    steps_.push_back({.subject = subject});
  }
  for (Step& step : interrupted_steps)
    if (!interrupted.contains(step.subject)) steps_.push_back(std::move(step));
}

// ---- Messages.

// The newest step runs first, so only few searches are incomplete at a time.
void HubLookup::run_steps() {
  while (!steps_.empty() &&
         requests_.size() < (scan_requests_ > 0 ? kScannedAtOnce : kAskedAtOnce) &&
         requests_.size() <= kAnswerBytesAtOnce / (largest_answer_ + 1)) {
    const Step step = std::move(steps_.back());
    steps_.pop_back();
    if (SubjectSearch& search = searches_.find(step.subject)->second.state;
        step.query.from != 0 && search.is_scanning() &&
        (++scan_requests_ > kMostScanRequests || scan_bytes_ > kMostScanBytes)) {
      advance(step.subject, search.on_unanswered());
      continue;
    }
    js::MessageGetRequest query{.seq = step.query.from};
    (step.query.from == 0 ? query.last_by_subject : query.next_by_subject) = step.subject;
    const uint64_t number = last_request_;
    asked_.emplace(number, step);
    ask(requests_, js::api::get_message(streams_.listed(step.subject)->name, query),
        [this, number](const Result<MessageView>& answer) { on_message(number, answer); });
  }
  if (!requests_.empty()) return;
  cancel();
  failing_ns_ = 0;
  events_.on_done();
}

void HubLookup::advance(const std::string& subject,
                        const std::vector<SubjectSearch::Query>& queries) {
  for (const SubjectSearch::Query& query : queries) steps_.push_back({subject, query});
  if (const auto search = searches_.find(subject); search->second.state.is_done())
    events_.on_found(subject, searches_.extract(search).mapped().state.take_findings());
}

void HubLookup::on_message(uint64_t number, const Result<MessageView>& answer) {
  const auto found = answer.ok() ? read_stored_message(answer.value().payload, kLookup)
                                 : Result<StoredMessage>(answer.error());
  if (!found.ok() && fail_if_temporary(found.error())) return;
  const Step step = std::move(asked_.extract(number).mapped());
  SubjectSearch& search = searches_.find(step.subject)->second.state;
  const size_t bytes = answer.ok() ? answer.value().payload.size() : 0;
  largest_answer_ = std::max(largest_answer_, bytes);
  if (step.query.from != 0 && search.is_scanning()) scan_bytes_ += bytes;
  if (found.ok() || found.error().api_error == kNoMessageFound)
    advance(step.subject, search.on_answer(step.query, found.ok() ? &found.value() : nullptr));
  else
    advance(step.subject, search.on_unanswered());
  run_steps();
}

}  // namespace pipit
