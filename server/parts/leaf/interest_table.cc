#include "server/parts/leaf/interest_table.h"

#include <algorithm>

#include "pipit/result.h"
#include "server/broker/link_id.h"

namespace pipit {
namespace {

struct InterestKey {
  std::string_view subject, queue;
  explicit InterestKey(std::string_view key) {
    const size_t blank = key.find(' ');
    subject = key.substr(0, blank);
    if (blank != key.npos) queue = key.substr(blank + 1);
  }
};

}  // namespace

InterestTable::Entries::iterator InterestTable::at(std::string_view subject,
                                                   std::string_view queue) {
  key_.assign(subject);
  if (!queue.empty()) key_.append(" ").append(queue);
  const auto found = entries_.lower_bound(key_);
  return found != entries_.end() && found->first == key_
             ? found
             : entries_.emplace_hint(found, key_, Entry());
}

void InterestTable::change(std::string_view subject, std::string_view queue, bool begins) {
  const auto entry = at(subject, queue);
  PIPIT_ASSERT(begins || entry->second.own > 0);
  if (begins)
    ++entry->second.own;
  else if (entry->second.own > 0)
    --entry->second.own;
  tell(entry, subject, queue, 0, begins);
}

void InterestTable::change_link(std::string_view subject, std::string_view queue, uint64_t link,
                                uint32_t members) {
  const auto entry = at(subject, queue);
  std::vector<OfLink>& links = entry->second.links;
  const auto found = std::ranges::find(links, link, &OfLink::link);
  if (members == 0) {
    PIPIT_ASSERT(found != links.end());
    if (found != links.end()) links.erase(found);
  } else if (found != links.end()) {
    found->members = members;
  } else {
    links.push_back({link, members});
  }
  tell(entry, subject, queue, link, members != 0);
}

// Stops counting at `enough`.
uint64_t InterestTable::seen_by(const Seat& seat, const Entry& entry, uint64_t enough) {
  uint64_t count = entry.own;
  if (seat.alone) return count;
  for (const OfLink& one : entry.links) {
    if (count >= enough) break;
    if (passes_on(one.link, seat.link)) count += one.members;
  }
  return count;
}

void InterestTable::tell(Entries::iterator changed, std::string_view subject,
                         std::string_view queue, uint64_t source, bool begins) {
  for (const Seat& seat : seats_) {
    if (!seat.told_all && seat.told < changed->first) continue;
    if (source != 0 && (seat.alone || !passes_on(source, seat.link))) continue;
    if (!queue.empty())
      seat.reader->interest_changed(subject, queue, seen_by(seat, changed->second, UINT64_MAX));
    else if (const uint64_t count = seen_by(seat, changed->second, 2); count == (begins ? 1 : 0))
      seat.reader->interest_changed(subject, queue, count);
  }
  if (changed->second.own == 0 && changed->second.links.empty()) entries_.erase(changed);
}

void InterestTable::complete_one() {
  PIPIT_ASSERT(missing_ > 0);
  if (--missing_ > 0) return;
  for (const Seat& seat : seats_) seat.reader->interest_complete();
}

void InterestTable::add_reader(Reader& reader, uint64_t link, bool alone) {
  seats_.push_back({&reader, link, alone, false, {}});
}

void InterestTable::remove_reader(Reader& reader) {
  std::erase_if(seats_, [&](const Seat& seat) { return seat.reader == &reader; });
}

void InterestTable::tell_entry(const Seat& seat, const Entries::value_type& entry) {
  const InterestKey key(entry.first);
  const uint64_t seen = seen_by(seat, entry.second, key.queue.empty() ? 1 : UINT64_MAX);
  if (seen > 0) seat.reader->interest_changed(key.subject, key.queue, seen);
}

bool InterestTable::tell_again(Reader& reader, std::string& after, size_t count) {
  const auto seat = std::ranges::find(seats_, &reader, &Seat::reader);
  PIPIT_ASSERT(seat != seats_.end());
  for (auto next = entries_.upper_bound(after); next != entries_.end(); ++next) {
    if (!seat->told_all && seat->told < next->first) return false;
    tell_entry(*seat, *next);
    if (--count > 0) continue;
    after = next->first;
    return true;
  }
  return false;
}

bool InterestTable::tell_more(Reader& reader, size_t count) {
  const auto seat = std::ranges::find(seats_, &reader, &Seat::reader);
  PIPIT_ASSERT(seat != seats_.end());
  auto next = seat->told.empty() ? entries_.begin() : entries_.upper_bound(seat->told);
  for (; next != entries_.end() && count > 0; ++next, --count) {
    tell_entry(*seat, *next);
    if (count == 1) seat->told = next->first;
  }
  seat->told_all = next == entries_.end();
  return !seat->told_all;
}

bool InterestTable::has_plain(const Reader& reader, std::string_view subject) const {
  const auto seat = std::ranges::find(seats_, &reader, &Seat::reader);
  const auto entry = entries_.find(subject);
  return seat != seats_.end() && entry != entries_.end() && seen_by(*seat, entry->second, 1) > 0;
}

}  // namespace pipit
