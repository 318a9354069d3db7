#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/config/damage_log.h"
#include "jetstream/consumer/rewind.h"
#include "jetstream/jetstream.h"
#include "jetstream/runtime/dropped_copies.h"
#include "protocol/figure_text.h"
#include "server/broker/broker.h"
#include "server/parts/jetstream/reports/jetstream_reports.h"

namespace pipit {
namespace {

HealthReason reason_of_damage(const js::DamageLog::Entry& damage) {
  using Kind = js::DamageLog::Kind;
  if (damage.kind == Kind::messages)
    return damaged_messages(damage.account, damage.stream, damage.messages);
  HealthReason reason{HealthReason::Kind::damaged, {}, damage.account, damage.stream};
  const std::string of_stream = damage.stream.empty() ? "" : " of " + name_text(damage.stream);
  reason.todo = "Check the disk.";
  if (damage.kind == Kind::notes) {
    reason.text = "The stored state of " + damage.detail + of_stream + " is damaged";
    reason.more = count_text(damage.messages, "record is", "records are") +
                  " lost. Messages may be delivered again or missed, and schedules may not run.";
  } else if (damage.kind == Kind::consumer) {
    reason.text = "A consumer" + of_stream + " could not be read";
    reason.more = "The reason: " + name_text(damage.detail) + ".";
    reason.todo = "Check the disk, and create missing consumers again.";
  } else if (damage.kind == Kind::nameless) {
    reason.text = "Stream number " + std::to_string(damage.id) + " has lost its definition";
    reason.more = "It still has " + count_text(damage.messages, "message", "messages") + ".";
    reason.todo = "Stop the server, and run pipit check --repair on its store.";
  } else if (damage.kind == Kind::records) {
    reason.text = "Damage was found in the store at startup";
    reason.more = "Recovery found " + damage.detail + ". Messages and deletions may be lost.";
  } else if (damage.detail == js::kAwaitsRewind) {
    reason.text = "The consumers" + of_stream + " are unavailable after a repair";
    reason.more = damage.detail + ".";
    reason.todo = "Free space on the disk, or make it writable.";
  } else {
    reason.text = damage.stream.empty() ? "The disk cannot read a file of the store"
                                        : "The disk cannot read the consumers" + of_stream;
    reason.more = damage.detail + ". Requests for it fail, and its readers wait.";
    reason.todo =
        "Check the disk. If the error persists, stop the server, and run pipit check --repair "
        "--give-up-unreadable.";
  }
  reason.what = reason.text;
  return reason;
}

HealthReason reason_of_dropped_copies(const js::DroppedCopies::Entry& dropped) {
  using Cause = js::DroppedCopies::Cause;
  HealthReason reason{dropped.cause == Cause::not_loaded ? HealthReason::Kind::mqtt_notes_dropped
                                                         : HealthReason::Kind::mqtt_copies_dropped,
                      "Messages", dropped.account, dropped.stream};
  if (!dropped.stream.empty()) reason.text += " of " + name_text(dropped.stream);
  reason.text += " were not queued for MQTT sessions";
  reason.what = reason.text;
  reason.text.append(": ").append(dropped.cause_name());
  reason.more = "Lost since the start: " + dropped.describe(dropped.count) + ".";
  if (dropped.cause == Cause::deleted)
    reason.todo = "Resend them if devices need them, and let the stream keep messages longer.";
  else if (dropped.cause == Cause::not_loaded)
    reason.todo = "Enable MQTT, or delete the stream $MQTT_sess to discard the sessions.";
  else
    reason.todo = "Remove the cause, and resend them if devices need them.";
  return reason;
}

constexpr int kOriginUnavailable = 503;

// Empty if the mirror or source works. An origin may be missing or unavailable for a minute, as during a restart.
std::string fault_of_copy(const js::FollowReport& report, int64_t age_ns, int64_t minute_ns) {
  constexpr int kNotFound = 404;
  if (!report.refusal.empty()) return report.refusal;
  if (!report.error) return {};
  const bool is_away = report.error->code == kNotFound || report.error->code == kOriginUnavailable;
  const int64_t silent_ns = report.active_ns < 0 ? age_ns : report.active_ns;
  return is_away && silent_ns < minute_ns ? std::string() : report.error->description;
}

}  // namespace

void JetStreamReports::add_fault_reasons(int64_t now_ns, std::vector<HealthReason>& reasons) const {
  const int64_t minute_ns = broker_.health_minute_ns;
  const std::chrono::nanoseconds steady = std::chrono::steady_clock::now().time_since_epoch();
  if (const std::string files = jetstream_.storage().files_set_aside(); !files.empty()) {
    HealthReason reason{
        HealthReason::Kind::damaged, "Segments of the store were set aside", {}, {}};
    reason.what = reason.text;
    reason.text += " for pipit check --repair: " + files;
    reason.more = "These files may contain the missing messages: " + files + ".";
    reason.todo = "Stop the server, and run " + jetstream_.storage().repair_command() + ".";
    reasons.push_back(std::move(reason));
  }
  for (const auto& damage : jetstream_.storage().damage(steady.count(), 24 * 60 * minute_ns)) {
    HealthReason reason = reason_of_damage(damage);
    // The state of the stream may show the same loss.
    if (std::ranges::none_of(reasons, [&reason](const HealthReason& each) {
          return each.text == reason.text && each.account == reason.account;
        }))
      reasons.push_back(std::move(reason));
  }
  if (const auto fault = jetstream_.storage().erase_fault())
    reasons.push_back(failed_part("Erased messages cannot be overwritten", fault->text));

  for (const auto& dropped : jetstream_.settings().dropped_copies->entries(10 * minute_ns))
    reasons.push_back(reason_of_dropped_copies(dropped));

  size_t left = 16;  // caps the warnings, because one hub outage may stall thousands of mirrors
  std::vector<HealthReason> unavailable;  // listed last, so that offline edges hide no other fault
  for (const js::Manager* const manager : jetstream_.all()) {
    for (const js::SetupRef& stream : manager->catalogue().all()) {
      if (std::string fault = stream->consumers->fault(); !fault.empty())
        reasons.push_back(reason_of_damage({.kind = js::DamageLog::Kind::unreadable,
                                            .account = manager->settings().account,
                                            .stream = stream->name(),
                                            .detail = std::move(fault)}));
      const int64_t age_ns =
          now_ns - std::max(broker_.wall_ns(broker_.started), stream->created_ns);
      for (const js::Followers::Report& report : manager->followers().reports(*stream)) {
        const std::string fault = fault_of_copy(report.progress, age_ns, minute_ns);
        if (fault.empty()) continue;
        HealthReason reason{
            HealthReason::Kind::copy_stalled,
            name_text(stream->name()) + " does not copy " + name_text(report.source.name),
            manager->settings().account, stream->name()};
        reason.what = reason.text;
        reason.more = "The reason: " + name_text(fault) + ".";
        reason.todo = "Remove the cause. The mirror or source then resumes automatically.";
        reason.show = HealthReason::Show::stream;
        if (const auto& error = report.progress.error; error && error->code == kOriginUnavailable) {
          if (unavailable.size() < left) unavailable.push_back(std::move(reason));
          continue;
        }
        reasons.push_back(std::move(reason));
        if (--left == 0) return;
      }
    }
  }
  for (size_t i = 0; i < std::min(left, unavailable.size()); ++i)
    reasons.push_back(std::move(unavailable[i]));
}

}  // namespace pipit
