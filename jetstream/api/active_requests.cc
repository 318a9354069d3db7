#include "jetstream/api/active_requests.h"

#include <algorithm>
#include <iterator>

#include "jetstream/config/memory_sizes.h"

namespace pipit::js {
namespace {

// Bounds an account's requests and replies that wait for an fsync. Further requests stay queued.
constexpr uint64_t kMaxParkedBytes = uint64_t{16} << 20;

}  // namespace

ActiveRequests::ActiveRequests(Api& api, CommitWait& commits, Worker& worker,
                               const MemoryUse& memory, std::function<void()> after_step,
                               Answer answer)
    : api_(api),
      commits_(commits),
      worker_(worker),
      memory_(memory),
      after_step_(std::move(after_step)),
      answer_(std::move(answer)) {}

void ActiveRequests::submit(const ApiRequest& request) {
  const uint64_t call = ++calls_;
  const Place place{request.from, ++arrivals_};
  const auto entry = entries_.emplace(entries_.end());
  entry->state.request = request;
  entry->place = place;
  unstarted_[place] = unanswered_[place] = &entry->state;
  api_.arrive(entry->state);
  advance(entry);
  // Nested calls may have left requests that waited for this one.
  if (calls_ != call) return resume();
  if (!unanswered_.contains(place)) return;
  // The commit may have come before the watch began.
  commits_.watch();
  if (may_run(*entry)) resume();
}

void ActiveRequests::resume() {
  ++calls_;
  while (!entries_.empty()) {
    commits_.watch();
    const uint64_t events = events_;
    // Changes finish first, so that the oldest request that waits for a consumer gets it next.
    for (auto each = entries_.begin(); each != entries_.end();)
      each = each->state.phase == RequestState::Phase::parked ? advance(each) : std::next(each);
    for (auto each = entries_.begin(); each != entries_.end();) each = advance(each);
    if (events_ == events) return;
  }
  commits_.unwatch();
}

void ActiveRequests::start_all() {
  const auto is_deferred = [](const Entry& each) {
    return each.state.phase == RequestState::Phase::deferred;
  };
  resume();
  while (std::ranges::any_of(entries_, is_deferred) && commits_.await_progress()) resume();
}

bool ActiveRequests::is_next(const Order& order, Place place) {
  return std::all_of(order.lower_bound({place.first, 0}), order.lower_bound(place),
                     [](const auto& earlier) { return earlier.second->may_be_overtaken; });
}

bool ActiveRequests::may_run(Entry& entry) {
  // Without room for more responses, a request starts only if no earlier request would hold its response back.
  if (entry.state.phase == RequestState::Phase::deferred &&
      !is_next(is_full() ? unanswered_ : unstarted_, entry.place))
    return false;
  return api_.is_ready(entry.state);
}

ActiveRequests::Entries::iterator ActiveRequests::advance(Entries::iterator entry) {
  RequestState& state = entry->state;
  while (may_run(*entry)) {
    api_.execute(state);
    after_step_();
    ++events_;
    if (state.phase != RequestState::Phase::deferred) unstarted_.erase(entry->place);
  }
  const bool is_due =
      state.phase == RequestState::Phase::finished && is_next(unanswered_, entry->place);
  const size_t bytes = is_due ? 0 : state.request.body.size() + state.response.size();
  bytes_ = bytes_ + bytes - std::exchange(entry->bytes, bytes);
  worker_.set_parked(entries_.size() - (is_due ? 1 : 0), is_full());
  if (!is_due) return std::next(entry);
  ++events_;
  unanswered_.erase(entry->place);
  answer_(state);
  return entries_.erase(entry);
}

bool ActiveRequests::is_full() const {
  return bytes_ > 0 && bytes_ > std::min(kMaxParkedBytes, room_in_transit(memory_) / 2);
}

}  // namespace pipit::js
