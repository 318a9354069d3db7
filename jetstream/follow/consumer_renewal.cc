#include "jetstream/follow/consumer_renewal.h"

#include <algorithm>
#include <utility>

#include "jetstream/follow/follower.h"
#include "protocol/json_reader.h"

namespace pipit::js {
namespace {

constexpr int64_t kRenewalPollNs = 10'000'000'000;
constexpr int64_t kRenewalRetryNs = 60'000'000'000;  // the origin may log each denied request

// The reply to any ConsumerRenewal::Question.
struct RenewalReply {
  bool is_deleted = false, is_bound = false;
  std::string deliver_subject, retention;
  std::vector<std::string> filters;
  uint64_t start_seq = 0;
  bool has_start_time = false;
  uint64_t acknowledged = 0, acknowledged_seq = 0;  // by the consumer's count, and by the origin's
};
constexpr proto::JsonField<RenewalReply> kRenewalConfigFields[] = {
    {"deliver_subject",
     [](proto::JsonReader& json, RenewalReply& r) { json.read(r.deliver_subject); }},
    {"retention", [](proto::JsonReader& json, RenewalReply& r) { json.read(r.retention); }},
    {"filter_subject",
     [](proto::JsonReader& json, RenewalReply& r) { json.read(r.filters.emplace_back()); }},
    {"filter_subjects", [](proto::JsonReader& json, RenewalReply& r) { json.read(r.filters); }},
    {"opt_start_seq", [](proto::JsonReader& json, RenewalReply& r) { json.read(r.start_seq); }},
    {"opt_start_time",
     [](proto::JsonReader& json, RenewalReply& r) {
       std::string time;
       json.read(time);
       r.has_start_time = !time.empty();
     }},
};
constexpr proto::JsonShape<RenewalReply> kRenewalConfig{"ConsumerConfig", kRenewalConfigFields};
constexpr proto::JsonField<RenewalReply> kRenewalFloorFields[] = {
    {"consumer_seq", [](proto::JsonReader& json, RenewalReply& r) { json.read(r.acknowledged); }},
    {"stream_seq", [](proto::JsonReader& json, RenewalReply& r) { json.read(r.acknowledged_seq); }},
};
constexpr proto::JsonShape<RenewalReply> kRenewalFloor{"SequenceInfo", kRenewalFloorFields};
constexpr proto::JsonField<RenewalReply> kRenewalFields[] = {
    {"success", [](proto::JsonReader& json, RenewalReply& r) { json.read(r.is_deleted); }},
    {"push_bound", [](proto::JsonReader& json, RenewalReply& r) { json.read(r.is_bound); }},
    {"config", [](proto::JsonReader& json, RenewalReply& r) { json.read(r, kRenewalConfig); }},
    {"ack_floor", [](proto::JsonReader& json, RenewalReply& r) { json.read(r, kRenewalFloor); }},
};

// The first sequence that the replaced consumer may not have acknowledged. UINT64_MAX: messages from there on may not be copied.
uint64_t first_unacknowledged(const RenewalReply& replaced, const StreamSource& source) {
  if (replaced.filters != consumer_filters_of(source) ||
      (replaced.has_start_time && replaced.acknowledged_seq == 0))
    return UINT64_MAX;
  return std::max({replaced.acknowledged_seq + 1, replaced.start_seq, source.opt_start_seq});
}

}  // namespace

std::vector<std::string> consumer_filters_of(const StreamSource& source) {
  std::vector<std::string> filters;
  if (!source.filter_subject.empty()) filters = {source.filter_subject};
  for (const SubjectTransformConfig& transform : source.subject_transforms)
    filters.push_back(transform.source.empty() ? ">" : transform.source);
  return filters;
}

ConsumerRenewal::ConsumerRenewal(FollowerWorld& world, const StreamSetup& stream,
                                 const StreamSource& source, RemoteConsumerName& name,
                                 SubjectOf subject_of)
    : world_(world),
      stream_(stream),
      source_(source),
      name_(name),
      subject_of_(std::move(subject_of)),
      wire_(std::make_shared<RemoteWire>(world.homes, world.homes.of(stream.name()), world.wake,
                                         0)) {}

bool ConsumerRenewal::prepare(const std::string& subject) {
  // An image that was last started offline must not pass an unused name on to all of its clones.
  if (name_.may_draw() && wire_->is_heard(subject)) ticket_ = name_.draw();
  if (!ticket_) return true;
  const CommitOutcome outcome = world_.progress->commits().outcome(*ticket_, AckWhen::durable);
  if (outcome == CommitOutcome::pending) return false;
  is_inherited_ = outcome != CommitOutcome::committed;
  if (is_inherited_) name_.undo_draw();
  ticket_.reset();
  return true;
}

void ConsumerRenewal::on_opened(bool is_durable, uint64_t start_seq, uint64_t proven_end) {
  start_seq_ = is_inherited_ ? proven_end : std::min(start_seq, proven_end);
  lacks_retention_ = false;
  unanswered_.clear();
  due_ns_ = 0;
  if (name_.replaced().empty()) return;
  if (!is_durable) return finish(true);
  // A late reply may concern an earlier consumer of the current name.
  wire_->listen({});
  (void)wire_->take_answer();
  reply_.clear();
  defers_acks_ = undeleted_.empty();
}

void ConsumerRenewal::on_acknowledged(uint64_t first_seq) {
  if (!name_.replaced().empty() && !has_repeated_)
    acknowledged_from_ = std::min(acknowledged_from_, first_seq);
}

void ConsumerRenewal::on_backlog(int64_t now_ns) {
  if (defers_acks_ && !unanswered_.empty()) due_ns_ = now_ns + kRenewalPollNs;
}

uint64_t ConsumerRenewal::tend(int64_t now_ns) {
  if (name_.replaced().empty()) return 0;
  if (const auto answer = wire_->take_answer())
    if (const uint64_t seq = hear(answer->body, now_ns); seq != 0) return seq;
  if (name_.replaced().empty() || now_ns < due_ns_) return 0;
  if (unanswered_.empty()) {
    ask(Question::replaced_info, now_ns);
  } else if (question_ == Question::retention) {
    lacks_retention_ = true;  // the link may lack the permission for this request
    ask(Question::replaced_info, now_ns);
  } else {
    report_undeleted("no reply on " + std::exchange(unanswered_, {}) +
                     "; check the link's permissions, or the export and import");
    due_ns_ = now_ns + kRenewalRetryNs;
  }
  return 0;
}

void ConsumerRenewal::ask(Question question, int64_t now_ns) {
  if (std::exchange(question_, question) != question || reply_.empty())
    reply_ = "$JSC.R." + world_.settings.new_id().substr(0, 8);
  const std::string& consumer =
      question == Question::current_deletion ? name_.current() : name_.replaced();
  unanswered_ = subject_of_(question == Question::retention ? api::stream_info(source_.name)
                            : question == Question::replaced_info
                                ? api::consumer_info(source_.name, consumer)
                                : api::delete_consumer(source_.name, consumer));
  due_ns_ = now_ns + kRenewalPollNs;
  defers_acks_ = wire_->ask(unanswered_, reply_, {}, {}) && undeleted_.empty();
}

// Returns the result of tend().
uint64_t ConsumerRenewal::hear(const std::string& body, int64_t now_ns) {
  const auto error = read_api_error(body);
  RenewalReply reply;
  if (!error)
    proto::JsonReader(body, false)
        .read(reply, proto::JsonShape<RenewalReply>{"ConsumerInfo", kRenewalFields});
  const bool is_gone = reply.is_deleted || (error && error->is(JsErr::consumer_not_found));
  if (is_gone && question_ == Question::current_deletion) {
    is_inherited_ = false;
    has_repeated_ = true;
    acknowledged_from_ = UINT64_MAX;
    undeleted_.clear();
    return repeat_from_;
  }
  if (is_gone) {
    finish(true);
  } else if (question_ == Question::retention) {
    ask(reply.retention == "workqueue" ? Question::current_deletion : Question::replaced_deletion,
        now_ns);
  } else if (error) {
    unanswered_.clear();
    due_ns_ = now_ns + kRenewalPollNs;
    report_undeleted(error->description);
  } else if (!reply.deliver_subject.empty()) {
    const uint64_t first = first_unacknowledged(reply, source_);
    repeat_from_ = std::min(first < start_seq_ ? first : UINT64_MAX, acknowledged_from_);
    judge({reply.deliver_subject, reply.acknowledged}, reply.is_bound, now_ns);
  }
  return 0;
}

// Decides on the replaced consumer by its info.
void ConsumerRenewal::judge(const Activity& activity, bool is_bound, int64_t now_ns) {
  if (first_seen_ && *first_seen_ != activity) return finish(false);
  const bool may_repeat = repeat_from_ != UINT64_MAX && !lacks_retention_;
  if (!is_bound) return ask(may_repeat ? Question::retention : Question::replaced_deletion, now_ns);
  first_seen_ = activity;
  defers_acks_ = false;
  unanswered_.clear();
  undeleted_.clear();
  due_ns_ = now_ns + kRenewalPollNs;
}

void ConsumerRenewal::finish(bool is_gone) {
  if (!is_gone)
    world_.settings.log(Settings::Say::info,
                        "JetStream stream '" + stream_.name() + "' leaves its former consumer " +
                            name_.replaced() + " of '" + source_.name + "' to another server");
  name_.forget_replaced(is_gone);
  defers_acks_ = false;
  undeleted_.clear();
  wire_->listen({});
}

void ConsumerRenewal::report_undeleted(const std::string& cause) {
  defers_acks_ = false;
  if (!std::exchange(undeleted_, name_.replaced()).empty()) return;
  world_.settings.log(Settings::Say::warning, "JetStream stream '" + stream_.name() +
                                                  "' cannot delete its former consumer " +
                                                  undeleted_ + " of '" + source_.name +
                                                  "': " + cause);
}

}  // namespace pipit::js
