// This part of Outbox uses a HubLookup to resolve messages whose delivery is in doubt. Resending
// them is not safe, because the hub's duplicate window may have passed.
#include <algorithm>
#include <utility>

#include "server/broker/reactor.h"
#include "server/parts/outbox/hub_lookup.h"
#include "server/parts/outbox/outbox.h"

namespace pipit {

std::shared_ptr<HubLookup> Outbox::make_lookup() {
  HubLookup::Events events;
  events.on_listed = [this] { return on_listed(); };
  events.on_found = [this](const std::string& subject, OutboxMarks::Findings findings) {
    settle(subject, std::move(findings));
  };
  events.on_done = [this] {
    if (std::exchange(wants_list_, false) && slow_since_ns_ == 0) window_.resume(home_.now_ns());
    sought_.clear();
    pump_soon();
  };
  events.on_failed = [this](const Error& error, int64_t failing_for_ns) {
    on_lookup_failed(error, failing_for_ns);
  };
  return std::make_shared<HubLookup>(home_, answer_inbox_, streams_, marks_, std::move(events));
}

// Returns the subjects that have messages in doubt, each with the lowest sequence that these can have at the hub.
std::map<std::string, uint64_t> Outbox::on_listed() {
  const HubStreams::Stream* const republishing = streams_.republishing(options_.subjects);
  if (options_.ordered && republishing != nullptr && window_.is_ordered())
    say(false, "the hub's stream '" + republishing->name +
                   "' republishes its messages, so they are sent as with `ordered: false`");
  window_.set_ordered(options_.ordered && republishing == nullptr);
  sought_.clear();
  std::map<std::string, uint64_t> subjects;
  for (const Entry* const entry : window_.all()) {
    if (entry->state != Entry::State::doubtful) continue;
    sought_[entry->message.subject].push_back(entry->message.seq);
    uint64_t& from = subjects.try_emplace(entry->message.subject, UINT64_MAX).first->second;
    from = std::min(from, entry->hub_from);
  }
  return subjects;
}

// Another lookup begins soon if messages are in doubt.
void Outbox::on_lookup_failed(const Error& error, int64_t failing_for_ns) {
  // A failing hub explains the missing replies, so is_from_hub() must not report a mapping.
  for (const Entry* const entry : window_.all())
    if (streams_.listed(entry->message.subject) != nullptr)
      window_.find(entry->message.seq)->unanswered = 0;
  if (bound_.checked_seq() != 0 && hub_was_always_silent()) end_bound_check(0);
  if (!window_.has_doubts()) {
    lookup_->forget_failures();
    wants_list_ = false;
    return pump_soon();
  }
  if (failing_for_ns > 2 * kNsPerSecond && (status_.fault.empty() || !hub_was_always_silent()))
    set_fault("cannot query which messages the hub has stored: " + error.text +
              (has_ignored_reply_ && lookup_->is_api_absent() ? kRestartAdvice : ""));
  pause(kNsPerSecond / 2);
}

void Outbox::settle(const std::string& subject, OutboxMarks::Findings findings) {
  const bool covers_only_sought = findings.covers_only_sought;
  if (std::erase(sought_[subject], bound_.checked_seq()) > 0) {
    end_bound_check(findings.newest ? marks_.seq_in(*findings.newest) : findings.related_seq);
    if (sought_[subject].empty()) return;
  }
  marks_.learn(subject, std::move(findings));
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
    if (!entry->may_repeat) ++not_found_[subject].messages;
    unanswered = std::max(unanswered, entry->unanswered);
    window_.send_again(*entry);
  }
  if (covers_only_sought) marks_.forget_answer(subject);
  // The hub has a subscriber for the subject, but no stream. Without a list, one missing reply may
  // just be a lost message.
  if (streams_.listed(subject) == nullptr && unanswered >= (lookup_->hub_lists() ? 1 : 2))
    set_aside(subject, Obstacle::no_answer, sought_[subject].back());
}

// A lookup finds nothing under a subject that the hub maps to another one. Only the next stored message shows that.
// `hub_seq` is 0 for a message of a batch.
void Outbox::check_mapping(const std::string& subject, uint32_t stream, uint64_t hub_seq) {
  const auto entry = not_found_.find(subject);
  if (entry == not_found_.end() || std::exchange(entry->second.is_checked, true)) return;
  if (hub_seq == 0)
    return lookup_->get_last_seq(subject, [this, subject](uint64_t seq) {
      note_stored_as(subject, seq != 0 ? subject : "another subject");
    });
  lookup_->get_subject(streams_.name_of(stream), hub_seq,
                       [this, subject](const std::string& to) { note_stored_as(subject, to); });
}

void Outbox::note_stored_as(const std::string& subject, const std::string& stored_as) {
  const auto checked = not_found_.extract(subject);
  if (checked.empty() || stored_as == subject) return;
  say(true, "the hub maps " + subject + " to " + stored_as +
                ", so after an outage the outbox cannot look up which messages it has");
  marks_.learn(subject, {});
  add_repeated(std::min(checked.mapped().messages, kMostMessages));
}

}  // namespace pipit
