#include "server/parts/mqtt/shared_subscriptions.h"

#include <algorithm>
#include <span>

#include "protocol/short_hash.h"
#include "protocol/subject.h"
#include "server/broker/reactor.h"
#include "server/parts/mqtt/imported_copies.h"
#include "server/parts/mqtt/sessions/filters.h"

namespace pipit::mqtt {

SharedSubscriptions::Choosing::Choosing(SharedSubscriptions& seats, Reactor& reactor,
                                        uint64_t publisher, std::vector<Share>& shares)
    : seats_(seats),
      reactor_(reactor),
      publisher_(publisher),
      shares_(shares),
      known_(shares.size()) {
  reactor_.delivery().choose_by(this);
}

SharedSubscriptions::Choosing::~Choosing() { reactor_.delivery().choose_by(nullptr); }

// A connected client with a seat is in its group twice. Its own subscription would pass the message on to the next member,
// perhaps on another reactor and after the acknowledgement, so it is never chosen.
std::optional<uint32_t> SharedSubscriptions::Choosing::choose(const router::QueueGroup& group,
                                                              uint32_t drawn,
                                                              const Delivery::Parcel& parcel) {
  // Random retries give all members the same chance. The sequential scan after them guarantees
  // termination.
  constexpr uint32_t kDraws = 8;
  if (parcel.by_import || parcel.origin.cid != publisher_) return drawn;
  const std::span known(shares_.data(), known_);
  // Earlier releases stored only the queue name, without the filter's hash.
  if (std::ranges::any_of(known, [&](const Share& each) {
        return each.group == group.share || each.group == group.name;
      }))
    return {};
  const std::string_view subject = parcel.message.subject;
  const std::lock_guard lock(seats_.mutex_);
  if (!seats_.has_group(group.share)) return drawn;
  uint32_t at = drawn;
  for (uint32_t tries = 1; tries < kDraws + group.choice; ++tries) {
    const router::SubRef& member = group.members[at];
    if (!seats_.is_seat(member)) {
      if (!seats_.is_seated(member, group.share, subject) && seats_.is_subscribed(member, subject))
        return at;
    } else if (std::string hash = seats_.taker_for(member.sub, subject); !hash.empty()) {
      shares_.push_back({group.share, std::move(hash)});
      return {};
    }
    at = tries < kDraws ? static_cast<uint32_t>(reactor_.random().below(group.choice))
                        : (at + 1) % group.choice;
  }
  return drawn;
}

void SharedSubscriptions::begin(Account& account, const router::SubRef& owner) {
  const std::lock_guard lock(mutex_);
  account_ = &account;
  owner_ = owner;
}

void SharedSubscriptions::add(const QueueFilter& wish, const std::string& hash,
                              const Origin* device,
                              std::shared_ptr<const PermissionSet> permissions, int64_t since_ns) {
  const Seat seat{wish.group, wish.pattern, hash};
  const std::lock_guard lock(mutex_);
  if (members_.contains(seat)) return;
  router::SubRef ref = owner_;
  ref.sub = ++last_number_;
  members_[seat] = {ref.sub, std::move(permissions), since_ns};
  seats_[ref.sub] = seat;
  place(seat, device);
  is_empty_.store(false, std::memory_order_release);
  account_->interest.insert(wish.pattern, wish.group, ref);
  BareEntry{wish.pattern, wish.group, ref}.change_imports(nullptr, imports_.get());
}

void SharedSubscriptions::remove(const QueueFilter& wish, const std::string& hash) {
  const std::lock_guard lock(mutex_);
  const auto found = members_.find({wish.group, wish.pattern, hash});
  if (found == members_.end()) return;
  router::SubRef ref = owner_;
  ref.sub = found->second.number;
  account_->interest.remove(wish.pattern, wish.group, ref);
  BareEntry{wish.pattern, wish.group, ref}.change_imports(imports_.get(), nullptr);
  seats_.erase(ref.sub);
  place(found->first, nullptr);
  members_.erase(found);
  is_empty_.store(members_.empty(), std::memory_order_release);
}

void SharedSubscriptions::set_has_queue(const QueueFilter& wish, const std::string& client_id,
                                        bool has_queue) {
  if (wish.group.empty()) return;
  const Seat seat{wish.group, wish.pattern, proto::short_hash(client_id)};
  const std::lock_guard lock(mutex_);
  if (const auto found = members_.find(seat); found != members_.end())
    found->second.has_queue = has_queue;
}

void SharedSubscriptions::set_imports(std::shared_ptr<const StreamImports> imports) {
  const std::lock_guard lock(mutex_);
  router::SubRef ref = owner_;
  for (const auto& [number, seat] : seats_) {
    ref.sub = number;
    BareEntry{std::get<1>(seat), std::get<0>(seat), ref}.change_imports(imports_.get(),
                                                                        imports.get());
  }
  imports_ = std::move(imports);
}

void SharedSubscriptions::clear() {
  const std::lock_guard lock(mutex_);
  router::SubRef ref = owner_;
  for (const auto& [number, seat] : seats_) {
    ref.sub = number;
    account_->interest.remove(std::get<1>(seat), std::get<0>(seat), ref);
  }
  seats_.clear();
  members_.clear();
  is_empty_.store(true, std::memory_order_release);
}

void SharedSubscriptions::be_present(const Session& session, const Origin* device) {
  for (const QueueFilter& wish : session.collected) {
    if (wish.group.empty()) continue;
    const Seat seat{wish.group, wish.pattern, proto::short_hash(session.client_id)};
    const std::lock_guard lock(mutex_);
    place(seat, device);
    if (const auto found = members_.find(seat); found != members_.end())
      found->second.permissions = session.access.group_permissions();
  }
}

void SharedSubscriptions::place(const Seat& seat, const Origin* device) {
  if (const auto before = present_.find(seat); before != present_.end()) {
    by_place_.erase({before->second, seat});
    present_.erase(before);
  }
  if (device == nullptr) return;
  const Place now{device->reactor, device->slot};
  present_.emplace(seat, now);
  by_place_.emplace(now, seat);
}

Share SharedSubscriptions::taker(uint32_t number, std::string_view subject) {
  const std::lock_guard lock(mutex_);
  std::string hash = taker_for(number, subject);
  if (hash.empty()) return {};
  return {std::get<0>(seats_.at(number)), std::move(hash)};
}

Share SharedSubscriptions::taker(const router::QueueGroup& group, std::string_view subject,
                                 int64_t noted_ns, size_t drawn) {
  const std::lock_guard lock(mutex_);
  for (size_t i = 0; i < group.members.size(); ++i)
    if (const router::SubRef& member = group.members[(drawn + i) % group.members.size()];
        is_seat(member))
      if (std::string hash = taker_for(member.sub, subject, noted_ns); !hash.empty())
        return {group.share, std::move(hash)};
  return {};
}

void SharedSubscriptions::replace_ended(Share& share, std::string_view subject) {
  const std::lock_guard lock(mutex_);
  for (auto at = members_.lower_bound({share.group, {}, {}});
       at != members_.end() && std::get<0>(at->first) == share.group; ++at) {
    const std::string& pattern = std::get<1>(at->first);
    if (members_.contains({share.group, pattern, share.hash})) return;
    if (!proto::matches(pattern, subject)) continue;
    if (std::string hash = taker_for(at->second.number, subject); !hash.empty())
      return void(share.hash = std::move(hash));
  }
}

bool SharedSubscriptions::has_connected(const std::string& group) {
  const std::lock_guard lock(mutex_);
  const auto first = present_.lower_bound({group, {}, {}});
  return first != present_.end() && std::get<0>(first->first) == group;
}

std::string SharedSubscriptions::taker_for(uint32_t number, std::string_view subject,
                                           int64_t noted_ns) {
  const auto seat = seats_.find(number);
  if (seat == seats_.end()) return {};
  const auto& [group, pattern, hash] = seat->second;
  if (subject.front() == '$' && (pattern.front() == '*' || pattern.front() == '>')) return {};
  if (!accepts(seat->second, subject, noted_ns)) return {};
  if (present_.contains(seat->second)) return hash;
  // Connected members take turns at the messages for an absent member.
  for (auto at : {present_.upper_bound({group, pattern, last_taker_}),
                  present_.lower_bound({group, pattern, {}})})
    for (; at != present_.end() && std::get<0>(at->first) == group &&
           std::get<1>(at->first) == pattern;
         ++at)
      if (accepts(at->first, subject, noted_ns)) return last_taker_ = std::get<2>(at->first);
  return hash;
}

bool SharedSubscriptions::accepts(const Seat& seat, std::string_view subject,
                                  int64_t noted_ns) const {
  const auto found = members_.find(seat);
  return found != members_.end() && found->second.has_queue && found->second.since_ns <= noted_ns &&
         may_read(found->second.permissions.get(), std::get<1>(seat), std::get<0>(seat), subject);
}

bool SharedSubscriptions::is_seat(router::SubRef member) const {
  member.sub = owner_.sub;
  return member == owner_;
}

std::vector<std::string> SharedSubscriptions::groups() {
  std::vector<std::string> names;
  const std::lock_guard lock(mutex_);
  for (const auto& [seat, member] : members_)
    if (names.empty() || names.back() != std::get<0>(seat)) names.push_back(std::get<0>(seat));
  return names;
}

bool SharedSubscriptions::has_group(const std::string& name) const {
  const auto first = members_.lower_bound({name, {}, {}});
  return first != members_.end() && std::get<0>(first->first) == name;
}

// Whether the member is a device that has a seat for this message.
bool SharedSubscriptions::is_seated(const router::SubRef& member, const std::string& group,
                                    std::string_view subject) const {
  const Place its{member.reactor, member.connection};
  for (auto at = by_place_.lower_bound({its, {group, {}, {}}});
       at != by_place_.end() && at->first == its && std::get<0>(at->second) == group; ++at)
    if (proto::matches(std::get<1>(at->second), subject)) return true;
  return false;
}

// The group was looked up without the mutex. So the member may be a device with a seat that has left since.
bool SharedSubscriptions::is_subscribed(const router::SubRef& member,
                                        std::string_view subject) const {
  const router::MatchRef now = account_->interest.match(subject);
  return now && std::ranges::any_of(now->groups, [&](const router::QueueGroup& group) {
           return std::ranges::find(group.members, member) != group.members.end();
         });
}

}  // namespace pipit::mqtt
