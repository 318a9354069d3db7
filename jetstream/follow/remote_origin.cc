#include "jetstream/follow/remote_origin.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include "jetstream/config/consumer_config_json.h"
#include "jetstream/config/stream_config_json.h"
#include "jetstream/follow/follower.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/jetstream/stream_identity.h"
#include "protocol/json_reader.h"
#include "server/buffers/budget/limit_sizes.h"

namespace pipit::js {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;

constexpr int64_t kNsASecond = 1'000'000'000;

struct AnsweredConfig {
  std::string durable, deliver, acks, retention;
  bool sourcing = false;
  int64_t heartbeat_ns = 0;
  uint64_t start_seq = 0;
  std::map<std::string, std::string, std::less<>> metadata;
};
constexpr JsonField<AnsweredConfig> kAnsweredConfigFields[] = {
    {"durable_name", [](JsonReader& json, AnsweredConfig& c) { json.read(c.durable); }},
    {"deliver_subject", [](JsonReader& json, AnsweredConfig& c) { json.read(c.deliver); }},
    {"ack_policy", [](JsonReader& json, AnsweredConfig& c) { json.read(c.acks); }},
    {"idle_heartbeat", [](JsonReader& json, AnsweredConfig& c) { json.read(c.heartbeat_ns); }},
    {"opt_start_seq", [](JsonReader& json, AnsweredConfig& c) { json.read(c.start_seq); }},
    {"sourcing", [](JsonReader& json, AnsweredConfig& c) { json.read(c.sourcing); }},
    {"metadata", [](JsonReader& json, AnsweredConfig& c) { json.read(c.metadata); }},
    {"retention", [](JsonReader& json, AnsweredConfig& c) { json.read(c.retention); }},
};
constexpr JsonShape<AnsweredConfig> kAnsweredConfig{"ConsumerConfig", kAnsweredConfigFields};

// `stream`: the configuration in a stream's info, which has the API level of its server.
bool knows_sourcing(const AnsweredConfig& stream) {
  constexpr int kSourcingLevel = 4;
  int level = 0;
  if (const auto found = stream.metadata.find("_nats.level"); found != stream.metadata.end())
    std::from_chars(found->second.data(), found->second.data() + found->second.size(), level);
  return level >= kSourcingLevel;
}

struct AnsweredPlace {
  uint64_t consumer_seq = 0, stream_seq = 0;
};
constexpr JsonField<AnsweredPlace> kPlaceFields[] = {
    {"consumer_seq", [](JsonReader& json, AnsweredPlace& p) { json.read(p.consumer_seq); }},
    {"stream_seq", [](JsonReader& json, AnsweredPlace& p) { json.read(p.stream_seq); }},
};
constexpr JsonShape<AnsweredPlace> kPlace{"SequenceInfo", kPlaceFields};

struct AnsweredState {
  uint64_t last_seq = 0;
};
constexpr JsonField<AnsweredState> kAnsweredFields[] = {
    {"last_seq", [](JsonReader& json, AnsweredState& s) { json.read(s.last_seq); }},
};
constexpr JsonShape<AnsweredState> kAnsweredState{"StreamState", kAnsweredFields};

constexpr int64_t kMostUnacknowledged = 8192;

}  // namespace

struct RemoteOrigin::Reply {
  std::optional<AnsweredConfig> config;
  AnsweredPlace delivered;
  AnsweredState state;  // only in a stream's info
  uint64_t pending = 0;
  bool is_bound = false;
  std::optional<proto::Timestamp> created;

  static const JsonField<Reply> kFields[];
};
constexpr JsonField<RemoteOrigin::Reply> RemoteOrigin::Reply::kFields[] = {
    {"config", [](JsonReader& json, Reply& r) { json.read(r.config, kAnsweredConfig); }},
    {"delivered", [](JsonReader& json, Reply& r) { json.read(r.delivered, kPlace); }},
    {"state", [](JsonReader& json, Reply& r) { json.read(r.state, kAnsweredState); }},
    {"num_pending", [](JsonReader& json, Reply& r) { json.read(r.pending); }},
    {"push_bound", [](JsonReader& json, Reply& r) { json.read(r.is_bound); }},
    {"created", [](JsonReader& json, Reply& r) { read_timestamp(json, r.created); }},
};

RemoteOrigin::RemoteOrigin(FollowerWorld& world, const StreamSetup& stream,
                           const StreamSource& source)
    : world_(world),
      source_(source),
      stream_(stream),
      is_mirror_(stream.config.mirror.has_value()),
      wire_(std::make_shared<RemoteWire>(
          world.homes, world.homes.of(stream.name()), world.wake,
          sizes::kRemoteArrivals.within(stream.memory().limit, RemoteWire::kMostBytes))),
      check_wire_(
          std::make_shared<RemoteWire>(world.homes, world.homes.of(stream.name()), world.wake, 0)),
      inherited_(world.settings, stream, source_),
      name_(world.settings, stream, source_, world.has_recovered),
      check_(world.settings, stream, source_) {}

Result<void> RemoteOrigin::load() {
  PIPIT_TRY(inherited_.load());
  PIPIT_TRY(check_.load());
  return name_.load();
}

std::string RemoteOrigin::subject_of(const api::Request& request) const {
  if (!source_.external) return request.subject();
  const std::string& prefix = source_.external->api_prefix;
  return request.subject(prefix.ends_with('.') ? prefix : prefix + '.');
}

void RemoteOrigin::log(Settings::Say level, const std::string& text) const {
  world_.settings.log(level, "JetStream stream '" + stream_.name() + "' " + text);
}

void RemoteOrigin::begin(Start start) {
  caught_up_seq_ = unacknowledged_seq_ = 0;
  is_new_stream_ = starts_over_ = false;
  start_ = std::move(start);
  last_ = start_.seq > 0 ? start_.seq - 1 : 0;
  const int64_t read_ns = start_.last_read.message_ns;
  begun_at_ = {start_.has_copied ? last_ : 0, read_ns == INT64_MAX ? 0 : read_ns};
  // The origin refuses a new deliver subject for a durable consumer while the old one has a subscriber.
  if (state_ == State::open) wire_->listen({});
  state_ = State::closed;
  // The messages read so far may not have been stored, so they must not be acknowledged.
  asks_.clear();
  acks_.clear();
}

// Closes the consumer. The next one begins after the last message read.
void RemoteOrigin::reopen(const char* why) {
  if (last_ > 0) {
    start_.seq = last_ + 1;
    start_.time.reset();
  }
  state_ = State::closed;
  try_at_ns_ = std::max(try_at_ns_, asked_ns_ + kPauseNs);
  asks_.clear();
  acks_.clear();
  if (!simple_) kept_ = Kept::unknown;
  wire_->listen({});
  log(Settings::Say::info, "asks for '" + source_.name + "' again: " + why);
}

bool RemoteOrigin::is_lost() {
  using Loss = RemoteLiveness::Loss;
  const int64_t now = world_.clock.monotonic_ns();
  const Loss loss = liveness_.check(now);
  if (loss == Loss::none) {
    if (!possible_leftovers_.empty()) look_for_leftover(now);
    if (const uint64_t seq = renewal_.tend(now); seq != 0) {
      reopen("its former consumer has not acknowledged all copied messages");
      unacknowledged_seq_ = std::min(seq, last_ + 1);  // the origin may have another history by now
      return true;
    }
    check_origin(now);
    // A mirror keeps its idle consumer. While a message is pending, its timestamp may still refute the origin's state.
    if (is_mirror_ || pending_ > 0 || !check_.has_other_history()) return false;
    leave_history();
    return true;
  }
  if (loss == Loss::link_down || loss == Loss::link_replaced) {
    simple_ = lacks_level_5_ = false;  // the next link may lead to another server
    reopen(loss == Loss::link_down ? "the link is down" : "the link has reconnected");
  } else if (loss == Loss::oversized) {
    on_gap();
  } else {
    reopen("its consumer is silent");
  }
  return true;
}

bool RemoteOrigin::ask_for_consumer_info(const std::string& name) {
  return wire_->ask(subject_of(api::consumer_info(source_.name, name)),
                    "$JSC.R." + world_.settings.new_id().substr(0, 8), {}, {});
}

// Only a consumer with acknowledgements outlasts its reader, and keeps messages at the origin.
void RemoteOrigin::list_leftovers() {
  leftover_.clear();
  if (!acknowledges_) former_consumer_.clear();
  possible_leftovers_.clear();
  leftover_at_ns_ = 0;
  if (!acknowledges_ || source_.consumer) return;
  const std::string inherited = inherited_.name();
  if (continues_) name_.remember(inherited);
  possible_leftovers_ = name_.former();
  std::erase(possible_leftovers_, inherited);
  if (!continues_) possible_leftovers_.push_back(inherited);
}

// A leftover consumer is reported, but not deleted: its messages may not have been copied, or
// another server may own it.
void RemoteOrigin::look_for_leftover(int64_t now_ns) {
  if (const auto answer = wire_->take_answer()) {
    Reply reply;
    JsonReader(answer->body, false).read(reply, JsonShape<Reply>{"ConsumerInfo", Reply::kFields});
    const bool is_inherited = possible_leftovers_.back() == inherited_.name();
    // The server from which this one was cloned may still read the former consumer.
    const bool is_left =
        reply.config && reply.config->sourcing && (is_inherited || !reply.is_bound);
    (is_inherited ? leftover_ : former_consumer_) = is_left ? reply.config->durable : std::string();
    leftover_at_ns_ = is_left ? now_ns + kAnswerNs : 0;
    if (!is_left) possible_leftovers_.pop_back();
  }
  if (possible_leftovers_.empty() || now_ns < leftover_at_ns_) return;
  ask_for_consumer_info(possible_leftovers_.back());
  // An origin may not allow this request. Then it is not repeated.
  leftover_at_ns_ = leftover_.empty() && former_consumer_.empty() ? INT64_MAX : now_ns + kAnswerNs;
}

void RemoteOrigin::verify_name(const Reply& reply, const std::optional<ApiError>& error) {
  state_ = State::closed;
  try_at_ns_ = 0;
  verifying_ = Verifying::unanswered;
  if (error && (error->is(JsErr::consumer_not_found) || error->is(JsErr::stream_not_found)))
    return name_.verify(false);
  if (!reply.config) return;
  const auto& metadata = reply.config->metadata;
  const auto domain = metadata.find(is_mirror_ ? "_nats.mirror.domain" : "_nats.src.domain");
  name_.verify(domain != metadata.end() && domain->second == world_.settings.domain);
}

bool RemoteOrigin::tend(const std::function<void(const Opened&)>& opened,
                        const std::function<Start()>& anew) {
  const int64_t now = world_.clock.monotonic_ns();
  if (state_ == State::open && !is_lost()) return true;
  if (starts_over_) {
    begin(anew());
    is_new_stream_ = true;
    try_at_ns_ = 0;
  }
  if (state_ == State::asked) {
    hear(opened, anew);
    if (state_ == State::asked && liveness_.is_reply_late(asked_ns_, now)) {
      state_ = State::closed;
      if (verifying_ != Verifying::asked && !looks_) liveness_.on_no_reply();
      if (verifying_ == Verifying::asked) verifying_ = Verifying::unanswered;
      kept_ = std::exchange(looks_, false) ? Kept::no_answer : Kept::unknown;
    }
  }
  if (awaits_max_payload_ && liveness_.oversized_bytes() == 0) try_at_ns_ = 0;
  if (state_ == State::closed && now >= try_at_ns_) ask();
  report_blocked();
  return state_ == State::open;
}

std::string RemoteOrigin::consumer_config(const std::string& name) const {
  ConsumerConfig config;
  config.name = name;
  config.deliver_subject = deliver_to_;
  config.deliver_policy = start_.seq > 0 ? DeliverPolicy::by_start_sequence
                          : start_.time  ? DeliverPolicy::by_start_time
                                         : DeliverPolicy::all;
  config.opt_start_seq = first_to_deliver();
  if (start_.seq == 0) config.opt_start_time = start_.time;
  config.ack_policy = AckPolicy::none;
  config.ack_wait_ns = 22 * 3600 * kNsASecond;
  config.max_deliver = 1;
  config.idle_heartbeat_ns = kNsASecond;
  config.inactive_threshold_ns = liveness_.inactive_threshold_ns();
  config.flow_control = config.direct = true;
  config.sourcing = !simple_;
  if (is_queue()) {
    config.deliver_policy = DeliverPolicy::all;
    config.opt_start_seq = 0;
    config.opt_start_time.reset();
    config.ack_policy = AckPolicy::explicitly;
    config.max_deliver = -1;
    // Redeliveries must not fill a slow link. They only replace acknowledgements that were lost beyond this server's link.
    config.ack_wait_ns = 1800 * kNsASecond;
    config.max_ack_pending = kMostUnacknowledged;
    config.direct = false;
  }
  config.filter_subjects = consumer_filters_of(source_);
  if (config.filter_subjects.size() == 1) {
    config.filter_subject = config.filter_subjects.front();
    config.filter_subjects.clear();
  }
  const std::string_view kind = is_mirror_ ? "_nats.mirror." : "_nats.src.";
  const auto note = [&](std::string_view what, const std::string& value) {
    if (!value.empty()) config.metadata[std::string(kind).append(what)] = value;
  };
  note("stream", stream_.name());
  note("acc", world_.settings.account);
  note("domain", world_.settings.domain);
  std::string body;
  proto::JsonWriter json(body);
  write_consumer_config(json, config);
  return body;
}

void RemoteOrigin::look_at_stream() {
  liveness_.on_request(subject_of(api::stream_info(source_.name)));
  looks_ = wire_->ask(subject_of(api::stream_info(source_.name)),
                      "$JSC.R." + world_.settings.new_id().substr(0, 8), {}, {});
  if (looks_)
    state_ = State::asked;
  else
    kept_ = Kept::no_answer;
}

void RemoteOrigin::looked(const Reply& reply, const std::function<Start()>& anew) {
  state_ = State::closed;
  try_at_ns_ = 0;
  const std::string retention = reply.config ? reply.config->retention : std::string();
  kept_ = retention == "workqueue"  ? Kept::as_queue
          : retention == "interest" ? Kept::by_interest
          : retention == "limits"   ? Kept::by_limits
                                    : Kept::no_answer;
  if (was_name_taken_ && reply.config) {
    was_name_taken_ = false;
    if (knows_sourcing(*reply.config)) {
      simple_ = false;
      try_at_ns_ = asked_ns_ + kPauseNs;
      return report(api_error(JsErr::consumer_name_exists));
    }
  }
  if (!simple_) return;
  // The origin was deleted and created again: read it from its beginning, as its sequences begin at 1 again.
  // And such a server delivers all jobs. Those before a configured start are copied too, because acknowledging deletes them.
  const bool is_recreated = !is_mirror_ && reply.state.last_seq < last_;
  if (is_queue() && (is_recreated || !start_.has_copied)) {
    const bool is_new_stream = is_new_stream_ || (is_recreated && start_.has_copied);
    begin({});
    is_new_stream_ = is_new_stream;
  }
  if (kept_ != Kept::by_interest) return;
  refuse(api_error(JsErr::stream_invalid_config,
                   "a stream with interest retention can be copied from nats-server 2.14 on, "
                   "because older ones delete messages that are lost on their way"),
         anew);
  try_at_ns_ = asked_ns_ + kAnswerNs;
}

api::Request RemoteOrigin::create_request(const std::string& consumer) const {
  const std::string& only = source_.filter_subject;
  const auto& transforms = source_.subject_transforms;
  const std::string filter = !only.empty()            ? only
                             : transforms.size() == 1 ? transforms.front().source
                                                      : std::string();
  return api::create_consumer({.stream = source_.name,
                               .name = filter.empty() ? std::string_view() : consumer,
                               .filter = filter,
                               .config = consumer_config(consumer),
                               .action = continues_ ? "update" : ""});
}

void RemoteOrigin::ask() {
  awaits_max_payload_ = false;
  asked_ns_ = world_.clock.monotonic_ns();
  try_at_ns_ = asked_ns_ + kPauseNs;
  if (name_.needs_verifying() && verifying_ != Verifying::unanswered && !inherited_.is_marked()) {
    liveness_.on_request(subject_of(api::consumer_info(source_.name, name_.current())));
    verifying_ = ask_for_consumer_info(name_.current()) ? Verifying::asked : Verifying::due;
    if (verifying_ == Verifying::asked) {
      state_ = State::asked;
      return;
    }
  }
  if ((simple_ || has_doubted_) && kept_ == Kept::unknown) look_at_stream();
  if (looks_) return;
  const auto name = [this] { return world_.settings.new_id().substr(0, 8); };
  api::Request request;
  std::string headers;
  continues_ = !simple_ && !source_.consumer && inherited_.is_marked();
  if (!continues_ && !renewal_.prepare(subject_of(create_request(name_.current())))) {
    try_at_ns_ = 0;
    return;
  }
  if (!simple_) {
    proto::append_header(headers, kRequiredLevelHeader,
                         is_mirror_ || continues_ || lacks_level_5_ ? "4" : "5");
    // Sent even if empty: the reply to a reset has the identity only if the request has this header.
    if (!is_mirror_) proto::append_header(headers, kStreamIdentity, start_.identity);
  }
  if (source_.consumer) {
    request = api::reset_consumer(source_.name, source_.consumer->name);
  } else {
    const std::string prefix = source_.external ? source_.external->deliver_prefix : "";
    deliver_to_ = prefix.empty()          ? "$JS"
                  : prefix.ends_with('.') ? prefix.substr(0, prefix.size() - 1)
                                          : prefix;
    deliver_to_ += (is_mirror_ ? ".M." : ".S.") + name();
    std::string consumer = continues_ ? inherited_.name() : name_.current();
    // A work queue has one consumer for a message, and the last one may still be there.
    if (is_queue() || replace_ == Replace::always ||
        (replace_ == Replace::in_a_queue && kept_ == Kept::as_queue))
      wire_->send(subject_of(api::delete_consumer(source_.name, consumer)), {});
    if (is_queue() && !name_.replaced().empty())
      wire_->send(subject_of(api::delete_consumer(source_.name, name_.replaced())), {});
    if (simple_ && !is_queue()) consumer += '_' + name();
    request = create_request(consumer);
  }
  const std::string subject = subject_of(request);
  liveness_.on_request(subject);
  // If the link has come up after prepare() found it down, the name is still the former one.
  const bool has_name = continues_ || !name_.may_draw();
  if (has_name && wire_->ask(subject, "$JSC.R." + name(), headers, request.body)) {
    state_ = State::asked;
    return;
  }
  kept_ = Kept::unknown;
  verifying_ = Verifying::due;  // the link is down, which may be why no answer came
  liveness_.on_no_responders(may_be_offline());
  if (std::exchange(said_, subject) != subject)
    log(Settings::Say::info,
        "waits for its origin '" + source_.name + "': no responders on " + subject_of({">"}));
}

void RemoteOrigin::hear(const std::function<void(const Opened&)>& opened,
                        const std::function<Start()>& anew) {
  const auto answer = wire_->take_answer();
  if (!answer) return;
  Reply reply;
  JsonReader json(answer->body, false);
  json.read(reply, JsonShape<Reply>{"JSApiConsumerCreateResponse", Reply::kFields});
  if (verifying_ == Verifying::asked) return verify_name(reply, read_api_error(answer->body));
  if (std::exchange(looks_, false)) return looked(reply, anew);
  liveness_.on_reply();
  if (const auto error = read_api_error(answer->body)) return refuse(*error, anew);
  if (!json.fault().empty() || !reply.config)
    return refuse(api_error(JsErr::invalid_json, "the origin's reply is not valid consumer info"),
                  anew);
  if (source_.consumer && reply.config->acks != "flow_control")
    return refuse(api_error(is_mirror_ ? JsErr::mirror_consumer_requires_fc
                                       : JsErr::source_consumer_requires_fc),
                  anew);
  if (!reply.config->sourcing) simple_ = !source_.consumer;
  if (simple_ && kept_ == Kept::unknown) {
    state_ = State::closed;
    try_at_ns_ = 0;
    return;
  }
  error_.reset();
  said_.clear();
  {
    const std::lock_guard lock(mutex_);
    durable_ = source_.consumer ? std::string() : reply.config->durable;
  }
  const std::string identity(
      proto::header_value(answer->headers, kStreamIdentity).value_or(std::string_view()));
  const bool changed =
      !is_mirror_ && !identity.empty() && !start_.identity.empty() && identity != start_.identity;
  is_new_stream_ = is_new_stream_ || changed;
  if (changed) {
    last_ = 0;
    start_.position = begun_at_ = {};
  }
  const bool is_durable_from_start = !reply.config->durable.empty() && reply.config->start_seq <= 1;
  begin_check(identity, reply.pending > 0 || is_durable_from_start);
  has_new_identity_ = !identity.empty() && !start_.identity.empty() && identity != start_.identity;
  start_.identity = identity;
  pending_ = reply.pending;
  consumed_ = consumed_seq_ = 0;
  consumer_start_ = reply.config->start_seq;
  unacknowledged_seq_ = 0;
  replace_ = Replace::never;
  acknowledges_ = reply.config->acks != "none";
  name_.verify(!continues_);  // applies if the origin has not reported the consumer's owner
  renewal_.on_opened(!reply.config->durable.empty(), consumer_start_,
                     begun_at_.has_time() ? last_ + 1 : 0);
  list_leftovers();
  consumer_ns_ = source_.consumer && reply.created ? reply.created->unix_ns() : 0;
  // Without a stored record, assume that a consumer older than the last message delivered it. INT64_MAX is a placeholder.
  if (LastRead& last = start_.last_read;
      last.consumer_ns == 0 && consumer_ns_ <= last.message_ns && last.message_ns != INT64_MAX)
    last.consumer_ns = consumer_ns_;
  // The origin can send messages before this server subscribes. Its position then includes messages that were never copied.
  // A source stays at its last message, because another history may have messages for it after that.
  const bool may_pass = is_mirror_ ? !check_.has_other_history() : start_.is_guess;
  const uint64_t passed =
      may_pass && reply.delivered.consumer_seq == 0 ? reply.delivered.stream_seq : 0;
  // A durable consumer redelivers messages that were read before.
  if (reply.config->durable.empty()) last_ = std::max(last_, passed);
  const bool is_created_now = reply.config->durable.empty() && reply.created;
  opened({std::max(last_, passed), identity, is_new_stream_,
          is_created_now ? reply.created->unix_ns() : 0});
  is_new_stream_ = false;
  const std::string& deliver =
      source_.consumer ? source_.consumer->deliver_subject : reply.config->deliver;
  liveness_.on_opened(deliver, reply.config->heartbeat_ns, asked_ns_, world_.clock.monotonic_ns());
  wire_->listen(deliver, is_queue());
  state_ = State::open;
  was_opened_ = true;
}

void RemoteOrigin::refuse(const ApiError& error, const std::function<Start()>& anew) {
  state_ = State::closed;
  kept_ = Kept::unknown;  // the next answer may be about another stream of that name
  if (error.is(JsErr::consumer_identity_mismatch)) {
    begin(anew());
    is_new_stream_ = true;
    try_at_ns_ = 0;
    return;
  }
  if (continues_ && error.is(JsErr::consumer_does_not_exist)) {
    inherited_.unmark();
    try_at_ns_ = inherited_.is_marked() ? try_at_ns_ : 0;  // a full disk keeps the mark
    return;
  }
  if (error.is(JsErr::required_api_level) && !is_mirror_ && !std::exchange(lacks_level_5_, true)) {
    try_at_ns_ = 0;
    return;
  }
  // Older servers do not know all that was asked for, and the last consumer may still have the name. A recent server
  // also says so until it learns that the old deliver subject has no subscriber: see looked().
  const bool is_name_taken =
      error.is(JsErr::consumer_name_exists) || error.is(JsErr::consumer_already_exists);
  const bool is_old = error.is(JsErr::required_api_level) || error.is(JsErr::invalid_json) ||
                      (is_name_taken && !has_durable());
  if (is_old && !simple_ && !source_.consumer) {
    simple_ = true;
    was_name_taken_ = is_name_taken;
    try_at_ns_ = 0;
    return;
  }
  report(error);
}

void RemoteOrigin::report(const ApiError& error) {
  error_ = error;
  if (std::exchange(said_, error.description) != error.description)
    log(Settings::Say::warning,
        "cannot create a consumer on its origin '" + source_.name + "': " + error.description);
}

void RemoteOrigin::read(std::vector<store::StoredMessage>& out, size_t messages, size_t bytes) {
  const int64_t now = world_.clock.monotonic_ns();
  size_t taken = 0;
  while (out.size() < messages && taken < bytes) {
    if (awaits_origin_state(now)) return;
    auto arrival = wire_->take();
    if (!arrival) return;
    using Kind = RemoteWire::Arrival::Kind;
    const bool is_beat = arrival->kind == Kind::heartbeat;
    // Acknowledgements act as flow control too, because their limit pauses the consumer.
    const std::string awaited = !acks_.empty() ? acks_.front() : is_beat ? arrival->reply : "";
    liveness_.on_arrival(awaited, now);
    report_blocked();
    if (arrival->kind != Kind::message) {
      if (!arrival->reply.empty()) asks_.push_back(std::move(arrival->reply));
      if (is_beat && arrival->consumer_seq > consumed_) return on_gap();
      if (!is_beat) continue;
      // A consumer that waits for flow control still has the backlog that its last delivery reported.
      if (awaited.empty() || consumed_ == 0) pending_ = 0;
      on_progress(true);
      continue;
    }
    if (arrival->consumer_seq != consumed_ + 1) return on_gap();
    const bool is_passed = arrival->message.seq <= last_;
    // A consumer that replaces an idle one has the same subject, and its count fits, too.
    if (is_passed && source_.consumer && consumed_ == 0 && pending_ == 0)
      return reopen("its consumer may have been replaced");
    if (!examine(arrival->message, is_passed)) return;
    if (consumed_ == 0) first_consumed_seq_ = arrival->message.seq;
    consumed_ = arrival->consumer_seq;
    consumed_seq_ = arrival->message.seq;
    pending_ = arrival->pending;
    if (pending_ > 0) renewal_.on_backlog(now);
    if (!arrival->reply.empty()) acks_.push_back(std::move(arrival->reply));
    if (is_passed) continue;
    on_progress(false);
    last_ = arrival->message.seq;
    if (pending_ == 0) caught_up_seq_ = last_;
    start_.has_copied = true;
    start_.last_read = {arrival->message.ts_ns, consumer_ns_};
    start_.position = {last_, arrival->message.ts_ns};
    taken += arrival->message.subject.size() + arrival->message.headers.size() +
             arrival->message.payload.size();
    out.push_back(std::move(arrival->message));
  }
}

void RemoteOrigin::stored() {
  // Acknowledgements without a subscriber are kept, so that read() reports them. Only redeliveries exceed the limit.
  if (!acks_.empty() && wire_->is_heard(acks_.front()))
    for (const std::string& ack : std::exchange(acks_, {})) wire_->send(ack, {});
  if (std::ssize(acks_) > kMostUnacknowledged) acks_.resize(kMostUnacknowledged);
  if (asks_.empty() || renewal_.defers_acks()) return;
  if (consumed_ > 0) renewal_.on_acknowledged(first_consumed_seq_);
  std::string headers;
  proto::append_header(headers, "Nats-Last-Consumer", std::to_string(consumed_));
  // last_ would also acknowledge redelivered messages that are still in flight.
  proto::append_header(headers, "Nats-Last-Stream", std::to_string(consumed_seq_));
  std::sort(asks_.begin(), asks_.end());
  asks_.erase(std::unique(asks_.begin(), asks_.end()), asks_.end());
  for (const std::string& reply : std::exchange(asks_, {}))
    if (reply.starts_with("$JS.FC.")) wire_->send(reply, headers);
}

bool RemoteOrigin::has_durable() {
  const std::lock_guard lock(mutex_);
  return !durable_.empty();
}

void RemoteOrigin::succeed(RemoteOrigin& former) {
  if (!name_.replaced().empty()) return;
  const std::lock_guard lock(former.mutex_);
  name_.succeed(std::exchange(former.durable_, {}));
}

void RemoteOrigin::close() {
  const std::lock_guard lock(mutex_);
  check_wire_->close({});
  renewal_.close();
  wire_->close(durable_.empty() ? "" : subject_of(api::delete_consumer(source_.name, durable_)));
}

}  // namespace pipit::js
