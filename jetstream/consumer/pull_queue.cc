#include "jetstream/consumer/pull_queue.h"

#include <algorithm>
#include <iterator>

#include "jetstream/consumer/later.h"

namespace pipit::js {

std::string heartbeat_headers(const SequencePair& delivered, std::string_view stalled) {
  std::string headers =
      "NATS/1.0 100 Idle Heartbeat\r\nNats-Last-Consumer: " + std::to_string(delivered.consumer) +
      "\r\nNats-Last-Stream: " + std::to_string(delivered.stream) + "\r\n";
  if (!stalled.empty()) headers.append("Nats-Consumer-Stalled: ").append(stalled).append("\r\n");
  return headers += "\r\n";
}

uint64_t PullQueue::wanted(uint64_t most) const {
  uint64_t wanted = 0;
  for (const Waiting& each : waiting_) {
    wanted += static_cast<uint64_t>(std::max<int64_t>(each.messages_left, 1));
    if (wanted >= most) return most;
  }
  return wanted;
}

bool PullQueue::is_backed_up(Wire& wire) const {
  return std::ranges::all_of(
      waiting_, [&wire](const Waiting& each) { return wire.is_backed_up(each.reply); });
}

bool PullQueue::is_due(Instant now) const {
  const auto is_over = [now](Instant at) { return at && now >= at; };
  return std::any_of(waiting_.begin(), waiting_.end(), [&](const Waiting& each) {
    return is_over(each.expires_at) || is_over(each.beats_at);
  });
}

void PullQueue::add(std::string_view reply, const PullRequest& request, Instant now,
                    uint64_t stream_end, std::string_view permit, bool literal_inbox) {
  Waiting& waiting = waiting_.emplace_back();
  waiting.reply = std::string(reply);  // assigning the view would reserve more
  waiting.messages_left = request.batch;
  waiting.bytes_left = request.max_bytes;
  // A client may pass the maximum duration to wait forever.
  if (request.expires_ns != 0)
    waiting.expires_at = later(now, std::max<int64_t>(request.expires_ns, 0));
  waiting.heartbeat_ns = request.heartbeat_ns;
  if (request.heartbeat_ns > 0) waiting.beats_at = now + request.heartbeat_ns;
  waiting.no_wait = request.no_wait;
  waiting.stream_end = stream_end;
  waiting.literal_inbox = literal_inbox;
  if (!permit.empty()) waiting.permit.make() = permit;
  if (!request.group.empty() || !request.pin_id.empty() || request.min_pending != 0 ||
      request.min_ack_pending != 0)
    waiting.member.make() = {request.group, request.pin_id, request.min_pending,
                             request.min_ack_pending};
  waiting.priority = static_cast<int32_t>(request.priority);
  Waits added;
  added.splice(added.begin(), waiting_, std::prev(waiting_.end()));
  line_up(added, added.begin());
  active_at_ = now;
}

// Queues the request after those of equal priority. Priorities differ only with the policy
// `prioritized`.
void PullQueue::line_up(Waits& from, Waits::iterator waiting) {
  auto place = waiting_.end();
  while (place != waiting_.begin() && std::prev(place)->priority > waiting->priority) --place;
  waiting_.splice(place, from, waiting);
}

PullQueue::Claim PullQueue::claim(const Waiting& waiting, const Turn& turn) {
  const Lazy<Member>& member = waiting.member;
  if (turn.policy == PriorityPolicy::pinned_client) {
    const std::string_view pin_id = member ? member->pin_id : std::string_view();
    if (pin_id != turn.pinned) return pin_id.empty() ? Claim::waits : Claim::mistaken;
  }
  const auto reached = [](int64_t least, uint64_t there) {
    return least > 0 && static_cast<uint64_t>(least) <= there;
  };
  const bool conditional = member && (member->min_pending > 0 || member->min_ack_pending > 0);
  if (turn.policy == PriorityPolicy::overflow && conditional &&
      !reached(member->min_pending, turn.pending) &&
      !reached(member->min_ack_pending, turn.ack_pending))
    return Claim::waits;
  return Claim::takes;
}

void PullQueue::time_out(const Waiting& waiting, Wire& wire) {
  wire.send_status(waiting.reply, status_headers("408 Request Timeout", waiting.messages_left,
                                                 waiting.bytes_left));
  active_at_ = std::max(active_at_, waiting.expires_at);
}

std::optional<PullQueue::Taker> PullQueue::take(uint64_t bytes, Instant now, Wire& wire) {
  return take(bytes, now, wire, Turn());
}

std::optional<PullQueue::Taker> PullQueue::take(uint64_t bytes, Instant now, Wire& wire,
                                                const Turn& turn) {
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto first = next++;
    const Claim claim = PullQueue::claim(*first, turn);
    const bool waits = claim == Claim::waits || (turn.may_repeat && now < first->repeats_at) ||
                       wire.is_backed_up(first->reply);
    if (waits && (!first->expires_at || now < first->expires_at)) continue;
    if (first->expires_at && now >= first->expires_at) {
      time_out(*first, wire);
    } else if (first->permit && wire.is_revoked(first->permit.make())) {
      wire.send_status(first->reply, status_headers(kRevoked));
    } else if (claim == Claim::mistaken) {
      wire.send_status(first->reply, status_headers("423 Nats-Wrong-Pin-Id", first->messages_left,
                                                    first->bytes_left));
    } else if (first->bytes_left > 0 && bytes > static_cast<uint64_t>(first->bytes_left)) {
      wire.send_status(first->reply, status_headers("409 Message Size Exceeds MaxBytes",
                                                    first->messages_left, first->bytes_left));
    } else if (wire.is_heard(first->reply, first->literal_inbox)) {
      if (first->bytes_left > 0) {
        first->bytes_left -= static_cast<int64_t>(bytes);
        if (first->bytes_left == 0) first->messages_left = 1;
      }
      --first->messages_left;
      first->got_some = true;
      if (first->heartbeat_ns > 0) first->beats_at = now + first->heartbeat_ns;
      active_at_ = now;
      Taker taker{first->reply, first->messages_left, first->bytes_left, {}, false};
      if (first->permit) taker.permit = first->permit.make();
      taker.literal_inbox = first->literal_inbox;
      taker.repeats_at = &first->repeats_at;
      if (first->member) taker.group = first->member->group;
      if (turn.policy == PriorityPolicy::pinned_client && turn.pinned.empty() &&
          !taker.group.empty()) {
        first->member->pin_id = turn.new_pin;
        taker.is_pinned_now = true;
      }
      if (first->messages_left <= 0) {
        served_.clear();
        served_.splice(served_.begin(), waiting_, first);
      } else if (next != waiting_.end()) {
        line_up(waiting_, first);
      }
      return taker;
    }
    waiting_.erase(first);
  }
  return {};
}

PullQueue::Swept PullQueue::sweep(bool at_end, Instant now, const SequencePair& delivered,
                                  Wire& wire, uint64_t looked_through) {
  Swept swept;
  const auto plan = [&](Instant at) { swept.next_at = earlier(swept.next_at, at); };
  for (auto each = waiting_.begin(); each != waiting_.end();) {
    const bool expired = each->expires_at && now >= each->expires_at;
    const bool gives_up = at_end && each->no_wait && each->stream_end <= looked_through &&
                          (!each->expires_at || each->got_some) && !expired;
    if (expired) time_out(*each, wire);
    if (gives_up) {
      wire.send_status(each->reply, status_headers("404 No Messages"));
      active_at_ = now;
    }
    if (expired || gives_up || !wire.is_heard(each->reply, each->literal_inbox)) {
      each = waiting_.erase(each);
      continue;
    }
    swept.wanted += static_cast<uint64_t>(std::max<int64_t>(each->messages_left, 0));
    if (each->beats_at && now >= each->beats_at) {
      wire.send_status(each->reply, heartbeat_headers(delivered));
      each->beats_at = now + each->heartbeat_ns;
    }
    plan(each->beats_at);
    plan(each->expires_at);
    if (each->repeats_at > now) plan(each->repeats_at);
    ++each;
  }
  return swept;
}

std::vector<std::string> PullQueue::readers(size_t most) const {
  std::vector<std::string> subjects;
  for (const Waits* const list : {&waiting_, &served_})
    for (const Waiting& each : *list)
      if (subjects.size() < most) subjects.push_back(each.reply);
  return subjects;
}

void PullQueue::clear(std::string_view status, Wire& wire) {
  for (const Waiting& each : waiting_) wire.send_status(each.reply, status_headers(status));
  waiting_.clear();
}

void PullQueue::server_stops(Wire& wire) {
  for (const Waiting& each : waiting_)
    wire.send_status(each.reply,
                     status_headers("409 Server Shutdown", each.messages_left, each.bytes_left));
  waiting_.clear();
}

}  // namespace pipit::js
