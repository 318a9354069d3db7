#include "jetstream/runtime/dropped_copies.h"

#include <algorithm>
#include <iterator>

#include "protocol/quote.h"

namespace pipit::js {

std::string_view DroppedCopies::Entry::cause_name() const {
  if (cause == Cause::deleted) return "deleted";
  return cause == Cause::not_loaded ? "not_loaded" : "not_stored";
}

std::string DroppedCopies::Entry::describe(uint64_t messages) const {
  std::string text = std::to_string(messages);
  text += stream.empty() ? " that no stream has stored" : " of the stream " + proto::quoted(stream);
  if (cause == Cause::not_stored) return text + ", because they could not be queued: " + error;
  text +=
      cause == Cause::deleted
          ? ", because they were deleted or damaged before they were queued"
          : ", because more than max_queued_messages arrived while the sessions were not loaded";
  return text + "; a session may have wanted them";
}

void DroppedCopies::add(std::string_view account, std::string_view stream, Cause cause,
                        uint64_t count, std::string_view error) {
  if (count == 0) return;
  const std::lock_guard lock(mutex_);
  auto entry = std::ranges::find_if(entries_, [&](const Entry& each) {
    return each.cause == cause && each.stream == stream && each.account == account;
  });
  if (entry == entries_.end()) {
    if (entries_.size() < kMaxEntries) {
      entries_.emplace_back();
      entry = std::prev(entries_.end());
    } else {
      entry = std::ranges::min_element(entries_, {}, &Entry::changed_ns);
      write_line(*entry);
    }
    *entry = {std::string(account), std::string(stream), cause};
  }
  entry->error = error;
  entry->count += count;
  entry->changed_ns = now_ns_();
  total_ += count;
}

void DroppedCopies::log(bool is_final) {
  constexpr int64_t kLogEveryNs = 10'000'000'000;
  const std::lock_guard lock(mutex_);
  for (Entry& entry : entries_)
    if (is_final || !entry.logged_ns || now_ns_() - *entry.logged_ns >= kLogEveryNs)
      write_line(entry);
}

void DroppedCopies::write_line(Entry& entry) {
  if (entry.logged == entry.count) return;
  warn_("MQTT: messages for sessions of account " + entry.account +
        " are lost: " + entry.describe(entry.count - entry.logged));
  entry.logged = entry.count;
  entry.logged_ns = now_ns_();
}

std::vector<DroppedCopies::Entry> DroppedCopies::entries(int64_t max_age_ns) const {
  const std::lock_guard lock(mutex_);
  std::vector<Entry> recent;
  for (const Entry& entry : entries_)
    if (now_ns_() - entry.changed_ns < max_age_ns) recent.push_back(entry);
  return recent;
}

uint64_t DroppedCopies::total() const {
  const std::lock_guard lock(mutex_);
  return total_;
}

}  // namespace pipit::js
