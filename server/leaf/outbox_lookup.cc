// This part of Outbox asks the hub for its streams, and for the newest message of each subject that has messages in doubt
// (outbox_marks.h). The hub's window for duplicates may be over before they are sent again.
#include <algorithm>
#include <utility>

#include "protocol/jetstream/api_requests.h"
#include "server/broker/reactor.h"
#include "server/js_client/stream_records.h"
#include "server/leaf/outbound_leaf_link.h"
#include "server/leaf/outbox.h"

namespace pipit {
namespace {

constexpr const char* kLookup = "outbox";
constexpr size_t kAskedAtOnce = 256;
// For so long a hub may fail to answer, as while it elects leaders. Then it is not asked for a while.
constexpr int64_t kFailingNs = 60 * kNsPerSecond, kMuteNs = 600 * kNsPerSecond;

}  // namespace

// `then` is called once and not in here, unless the lookup ends before. Errc::denied: the hub will never tell.
void Outbox::ask_hub(const js::api::Request& request, Then then) {
  const std::string name = "?" + std::to_string(++question_);
  questions_[name] = std::move(then);
  const std::string& domain = link_->domain();
  const std::string subject =
      domain.empty() ? request.subject() : request.subject("$JS." + domain + ".API.");
  const LeafLink::Reach reach = link_->reach(subject);
  const bool is_mute = home_.now_ns() < mute_until_ns_;
  if (reach == LeafLink::Reach::somebody && !is_mute) {
    const std::string reply = answer_inbox_ + name;
    const Outgoing out{.subject = subject, .reply = reply, .bytes = request.body};
    return link_->forward(out);
  }
  // A hub without a domain keeps its API to itself. That of another one may be about to start.
  const bool is_final = is_mute || reach == LeafLink::Reach::denied || domain.empty();
  home_.mailbox().post([self = shared_from_this(), name, is_final] {
    const auto question = self->questions_.find(name);
    if (self->stopped_ || question == self->questions_.end()) return;
    const Then answer = std::move(question->second);
    self->questions_.erase(question);
    answer(
        Error{is_final ? Errc::denied : Errc::timeout, 0, kLookup, "its JetStream is not there"});
  });
}

void Outbox::end_lookup() {
  looks_ = false;
  questions_.clear();
  to_ask_.clear();
  sought_.clear();
  listing_.clear();
}

void Outbox::look_up() {
  end_lookup();
  looks_ = is_told_ = true;
  heard_ns_ = listed_ns_ = home_.now_ns();
  for (const std::string& subject : options_.subjects)
    ask_hub(js::api::list_streams(subject),
            [this](const Result<MessageView>& answer) { take_streams(answer); });
}

void Outbox::take_streams(const Result<MessageView>& answer) {
  auto page = answer.ok() ? read_streams(answer.value().payload, kLookup)
                          : Result<Page<StreamInfo>>(answer.error());
  if (!page.ok() && try_again(page.error())) return;
  is_told_ = is_told_ && page.ok();
  if (page.ok()) {
    // A cluster only gives the names of streams that have no leader.
    if (answer.value().payload.find(R"("missing":[")") != std::string_view::npos &&
        try_again(Error{Errc::timeout, 0, kLookup, "a stream has no leader"}))
      return;
    for (const StreamInfo& stream : page.value().records) {
      const StreamConfig& config = stream.config;
      const bool renames = config.more.find(R"("subject_transform")") != std::string::npos;
      listing_.push_back({config.name, config.subjects,
                          config.retention == Retention::limits && !renames,
                          static_cast<size_t>(std::max(config.max_msg_size, 0))});
    }
  }
  if (!questions_.empty()) return;
  streams_.set(std::exchange(listing_, {}));
  for (const Entry* const entry : window_.all())
    if (entry->state == Entry::State::doubtful)
      sought_[entry->message.subject].push_back(entry->message.seq);
  for (const auto& [subject, sequences] : sought_) to_ask_.push_back(subject);
  look_up_messages();
}

void Outbox::look_up_messages() {
  while (!to_ask_.empty() && questions_.size() < kAskedAtOnce) {
    const std::string subject = std::move(to_ask_.back());
    to_ask_.pop_back();
    // A stream that is not listed may be behind the hub, or in another account.
    const HubStreams::Stream* const stream = streams_.listed(subject);
    if (stream == nullptr) {
      settle(subject, std::nullopt, false);
      continue;
    }
    ask_hub(js::api::get_message(stream->name, {.last_by_subject = subject}),
            [this, subject, keeps = stream->keeps](const Result<MessageView>& answer) {
              found(subject, keeps, answer);
            });
  }
  if (!questions_.empty()) return;
  if (std::exchange(wants_list_, false)) window_.resume(home_.now_ns());
  end_lookup();
  failing_ns_ = 0;
  pump_soon();
}

// True: the lookup has ended, and another one begins soon if messages are in doubt. False: the hub will not tell.
bool Outbox::try_again(const Error& error) {
  if (error.code != Errc::timeout && error.api_code < 500) return false;
  const int64_t now = home_.now_ns();
  end_lookup();
  if (!window_.has_doubts()) {
    wants_list_ = false;
    pump_soon();
    return true;
  }
  if (failing_ns_ == 0) failing_ns_ = now;
  if (now - failing_ns_ > kFailingNs) mute_until_ns_ = now + kMuteNs;
  if (now - failing_ns_ > 2 * kNsPerSecond)
    set_fault("the hub does not tell which messages it has: " + error.text);
  pause(kNsPerSecond / 2);
  return true;
}

void Outbox::found(const std::string& subject, bool keeps, const Result<MessageView>& answer) {
  const auto last = answer.ok() ? read_stored_message(answer.value().payload, kLookup)
                                : Result<StoredMessage>(answer.error());
  if (!last.ok() && try_again(last.error())) return;
  if (last.ok())
    settle(subject, last.value().headers, keeps);
  else
    settle(subject, std::nullopt, keeps && last.error().api_error == kNoMessageFound);
  look_up_messages();
}

// For the arguments see OutboxMarks::learn().
void Outbox::settle(const std::string& subject, std::optional<std::string_view> newest,
                    bool is_complete) {
  marks_.learn(subject, newest, is_complete);
  uint32_t unanswered = 0;
  for (const uint64_t seq : sought_[subject]) {
    Entry* const entry = window_.find(seq);
    if (entry == nullptr) continue;  // its answer has come meanwhile
    const OutboxMarks::Verdict verdict = marks_.judge(entry->message);
    if (OutboxMessage message; verdict == OutboxMarks::Verdict::stored) {
      window_.take(seq, true, message);
      done(message);
      continue;
    }
    entry->may_repeat = verdict == OutboxMarks::Verdict::unknown;
    unanswered = std::max(unanswered, entry->unanswered);
    window_.send_again(*entry);
  }
  // Somebody at the hub subscribes to it, and that is no stream. Without a list, a stream may have lost one message.
  if (streams_.listed(subject) == nullptr && unanswered >= (is_told_ ? 1 : 2))
    set_aside(subject, Obstacle::no_answer, sought_[subject].back());
}

}  // namespace pipit
