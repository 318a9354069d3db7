#include "server/parts/fronts/bans/ban_upkeep.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "protocol/spare_capacity.h"
#include "transport/platform/clock.h"

namespace pipit::fronts {

size_t BanUpkeep::run() {
  if (in_flight_ > 0 || !reader_.is_current() || !reader_.is_merged()) return 0;
  const int64_t now_ns = net::unix_clock_ns();
  if (reader_.version() != planned_version_ || now_ns >= next_plan_ns_) plan(now_ns);
  send_next();
  return needed_;
}

BanUpkeep::Task BanUpkeep::task_for(const BanKey& key, const BanTable& table,
                                    int64_t now_ns) const {
  const BanReader::Entries& entries = reader_.entries();
  const auto stored = entries.find(key);
  const bool is_stored = stored != entries.end();
  const std::optional<Ban> own = table.find(account_, key, now_ns);
  if (!own) return is_stored && stored->second.ban.until_ns <= now_ns ? Task::purge : Task::none;
  if (const BanKey all{.is_logout = true}; key.is_logout && key != all) {
    // A logout of all users replaces the earlier ones, as soon as the bucket has it.
    const int64_t all_ns = table.find(account_, all, now_ns).value_or(Ban()).changed_ns;
    if (own->changed_ns <= all_ns) {
      const auto stored_all = entries.find(all);
      return is_stored && stored_all != entries.end() &&
                     stored->second.ban.changed_ns <= stored_all->second.ban.changed_ns
                 ? Task::purge
                 : Task::none;
    }
  }
  return is_stored && stored->second.ban.covers(*own) ? Task::none : Task::write;
}

void BanUpkeep::plan(int64_t now_ns) {
  const std::shared_ptr<const BanTable> table = bans_.table();
  planned_.clear();
  planned_version_ = reader_.version();
  next_plan_ns_ = INT64_MAX;
  needed_ = 0;
  for (const auto& [key, stored] : reader_.entries()) {
    const Task task = task_for(key, *table, now_ns);
    if (task != Task::none) planned_.push_back(key);
    if (task == Task::none) ++needed_;
    if (stored.ban.keep_ns > now_ns) next_plan_ns_ = std::min(next_plan_ns_, stored.ban.keep_ns);
  }
  // Writes of missing entries are sent before purges.
  const auto plan_if_missing = [&](BanKey key) {
    if (!reader_.entries().contains(key) && task_for(key, *table, now_ns) == Task::write)
      planned_.push_back(std::move(key));
  };
  for (const auto& each : table->logouts_of(account_)) plan_if_missing({true, each.first});
  for (const auto& each : table->bans_of(account_)) plan_if_missing({false, each.first});
  if (planned_.empty()) fault_.clear();
}

void BanUpkeep::send_next() {
  constexpr size_t kMaxInFlight = 16;
  const std::shared_ptr<const BanTable> table = bans_.table();
  const int64_t now_ns = net::unix_clock_ns();
  while (in_flight_ < kMaxInFlight && !planned_.empty()) {
    const BanKey key = std::move(planned_.back());
    planned_.pop_back();
    // Another front may have done it meanwhile.
    Task task = reader_.is_current() ? task_for(key, *table, now_ns) : Task::none;
    // The table may lack an entry only because it is not merged yet.
    if (task == Task::purge && !reader_.is_merged()) task = Task::none;
    if (task == Task::none) {
      next_plan_ns_ = 0;
      continue;
    }
    const auto stored = reader_.entries().find(key);
    const uint64_t seq = stored == reader_.entries().end() ? 0 : stored->second.seq;
    const auto answered = [this, key, seq, task](const Result<std::string>& answer) {
      on_answer(key, seq, task, answer);
    };
    ++in_flight_;
    if (task == Task::purge)
      bucket_.purge(key, seq, answered);
    else
      bucket_.put({key, table->find(account_, key, now_ns).value_or(Ban())}, seq, answered);
  }
  if (planned_.empty()) release_spare_capacity(planned_);
}

void BanUpkeep::on_answer(const BanKey& key, uint64_t seq, Task task,
                          const Result<std::string>& answer) {
  --in_flight_;
  next_plan_ns_ = 0;
  // The key has a newer value, which the reader will get, or it was purged.
  const bool has_changed = !answer.ok() && answer.error().code == Errc::conflict;
  if (has_changed || (answer.ok() && task == Task::purge)) reader_.forget(key, seq);
  if (!answer.ok() && !has_changed) {
    const Error& error = answer.error();
    // The reader reports a hub that cannot be reached.
    if (error.code == Errc::timeout || error.code == Errc::no_responders)
      planned_.clear();
    else
      fault_ = error.text;
  }
  send_next();
}

}  // namespace pipit::fronts
