#include "server/parts/fronts/presence/announcer.h"

#include <optional>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"

namespace pipit::presence {
namespace {

constexpr size_t kBurstBytes = size_t{256} << 10;
constexpr int64_t kNsPerAnnouncedByte = 100;
constexpr size_t kJobBytes = 192 + 2 * PresenceNote::kMaxSubjectBytes;

}  // namespace

Announcer::Announcer(fronts::Front& front, RoomTable& table)
    : front_(front),
      table_(table),
      owner_(
          front.reactor().broker().memory.new_owner(front.account().name, "requests for presence")),
      charge_(owner_, MemoryKind::subscriptions) {}

Announcer::~Announcer() { front_.reactor().timers().cancel(timer_); }

void Announcer::announce(const RoomTable::LocalChange& change) {
  if (change.room.size() > PresenceNote::kMaxSubjectBytes)
    return send(PresenceNote::to_all(), {.kind = PresenceNote::Kind::omits, .subject = ">"});
  send(PresenceNote::to_room(change.room), {.subject = change.room,
                                            .after = change.after,
                                            .number = change.number,
                                            .text = change.text});
}

void Announcer::answer(const PresenceNote& ask) {
  // An empty queue always accepts a request, so that low memory only delays the replies.
  if (jobs_.size() >= kMaxJobs || (!jobs_.empty() && !owner_->may_grow(kJobBytes))) return;
  jobs_[JobKey(ask.front, ask.subject)] = {.ask = ask.ask};
  resume();
}

void Announcer::repeat_numbers() {
  jobs_.try_emplace(JobKey("", ">"));
  resume();
}

void Announcer::resume() {
  charge_.set(jobs_.size() * kJobBytes);
  if (!jobs_.empty()) front_.reactor().timers().arm(timer_, next_ns_);
}

void Announcer::on_timer() {
  sent_bytes_ = 0;
  while (!jobs_.empty() && sent_bytes_ < kBurstBytes) {
    auto job = jobs_.upper_bound(last_key_);
    if (job == jobs_.end()) job = jobs_.begin();
    last_key_ = job->first;
    if (!step(job->first, job->second)) jobs_.erase(job);
  }
  next_ns_ = front_.reactor().after(static_cast<int64_t>(sent_bytes_) * kNsPerAnnouncedByte);
  resume();
}

bool Announcer::step(const JobKey& key, Job& job) {
  using Kind = PresenceNote::Kind;
  const auto& [asker, subject] = key;
  const std::optional<RoomTable::LocalList> list =
      table_.next_local_list(front_.account(), subject, job.previous_room, !asker.empty());
  if (list) job.previous_room = list->room;
  if (asker.empty()) {
    if (list) announce({list->room, list->number, list->number, {}});
    return list.has_value();
  }
  const std::string to = PresenceNote::to_front(asker);
  if (!list) {
    send(to, {.kind = Kind::done, .subject = subject, .ask = job.ask, .part = job.parts});
    return false;
  }
  if (list->room.size() > PresenceNote::kMaxSubjectBytes) {
    send(to, {.kind = Kind::omits, .subject = ">"});
    return true;
  }
  for (const std::string& text : list->texts)
    send(to, {.kind = &text == &list->texts.back() ? Kind::last : Kind::list,
              .subject = list->room,
              .ask = job.ask,
              .part = job.parts++,
              .number = list->number,
              .text = text});
  return true;
}

void Announcer::send(std::string_view to, PresenceNote note) {
  note.front = front_.run();
  const std::string payload = note.write();
  sent_bytes_ += to.size() + payload.size();
  front_.send(to, payload);
}

}  // namespace pipit::presence
