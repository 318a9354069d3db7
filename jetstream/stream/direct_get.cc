#include "jetstream/stream/direct_get.h"

#include <algorithm>
#include <optional>

#include "jetstream/config/memory_sizes.h"
#include "jetstream/read/direct_request.h"
#include "jetstream/read/message_lookup.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "protocol/permit.h"

namespace pipit::js {
namespace {

constexpr std::string_view kEndpoint = "$JS.API.DIRECT.GET.";
constexpr std::string_view kGroup = "_zz_";  // the name that nats-server's members have
constexpr std::string_view kTooManyWait = "429 Too Many Requests";

// The subject behind the stream's name; empty: there is none.
std::string_view key_of(std::string_view subject) {
  const size_t dot = subject.find('.', kEndpoint.size());
  return dot == std::string_view::npos ? std::string_view() : subject.substr(dot + 1);
}

// Null: the client has no rate. `settings` outlive the reader's thread.
DirectCharge charge_of_batch(const Settings& settings, const StreamSetup& stream,
                             std::string_view headers, const MessageGetRequest& request) {
  const std::optional<proto::Permit> permit = proto::Permit::of(headers);
  if (!permit || !permit->rate.any()) return nullptr;
  const uint64_t selection =
      selection_hash(stream, request.multi_last.empty() ? std::vector{request.next_by_subject}
                                                        : request.multi_last);
  return [&settings, rate = permit->rate, selection](uint64_t first,
                                                     const store::StoredMessage& message) {
    return (rate.live_from_ns != 0 && message.ts_ns >= rate.live_from_ns) ||
           settings.charge_history({{}, {}, {}, rate, {}}, {selection, first, message.seq},
                                   message.headers.size() + message.payload.size()) == 0;
  };
}

}  // namespace

void DirectGet::follow(SetupRef setup) {
  if (!setup) committed(awaited_);  // nobody is left without an answer
  setup_ = std::move(setup);
  listen();
}

void DirectGet::answer_for(std::string_view origin) {
  if (origin == origin_) return;
  origin_ = origin;
  listen();
}

// Subjects that stay are not interrupted.
void DirectGet::listen() {
  Host* const host = shard_.host();
  if (host == nullptr) return;
  std::vector<std::string> wanted;
  const auto want = [&](const std::string& name) {
    if (name.empty()) return;
    const std::string subject = std::string(kEndpoint) + name;
    wanted.push_back(subject);
    wanted.push_back(subject + ".>");
  };
  if (setup_ && setup_->config.allow_direct) want(setup_->name());
  if (setup_) want(origin_);
  std::erase_if(subscriptions_, [&](const auto& each) {
    if (std::find(wanted.begin(), wanted.end(), each.first) != wanted.end()) return false;
    host->unsubscribe(each.second);
    return true;
  });
  for (std::string& subject : wanted) {
    const bool there = std::any_of(subscriptions_.begin(), subscriptions_.end(),
                                   [&](const auto& each) { return each.first == subject; });
    if (there) continue;
    const Host::Subscription subscription = host->subscribe(subject, kGroup, *this);
    subscriptions_.emplace_back(std::move(subject), subscription);
  }
}

bool DirectGet::receive(const HostMessage& message) {
  if (shard_.host() == nullptr || !setup_) return false;
  if (message.reply.empty() || message.is_late) return true;
  if (stream_.defers())
    stream_.defer(message, [this](const HostMessage& kept) { get(kept); });
  else
    get(message);
  return true;
}

void DirectGet::get(const HostMessage& message) {
  if (shard_.host() == nullptr || !setup_) return;
  const store::Ticket ticket = stream_.under_way();
  const bool is_next = held_.empty() || !holds_of_.contains(message.from);
  if (is_next && answer(message, ticket != 0)) return;
  if (!hold(message, ticket)) refuse(message.reply, kTooManyWait);
}

// The usual case, a message that was written or read lately, costs no other thread.
bool DirectGet::answer(const HostMessage& message, bool any_under_way) {
  MessageGetRequest request;
  const std::string_view fault =
      read_direct_request(key_of(message.subject), message.headers, message.payload, request);
  if (!fault.empty()) {
    refuse(message.reply, fault);
    return true;
  }
  const bool single = request.multi_last.empty() && request.batch == 0;
  if (!single && any_under_way) return false;
  if (single) {
    auto found = look_up_now(*setup_, request);
    if (any_under_way && !is_latest(*setup_, request, found)) return false;
    if (!found.is_undecided()) {
      const DirectAnswer answer = direct_answer(*setup_, std::move(found), request.no_headers);
      shard_.host()->publish({message.reply, {}, answer.headers, answer.payload});
      return true;
    }
  }
  const size_t weight = message.reply.size() + message.payload.size();
  // A batch cannot pause for its client, so it has to fit into memory as a whole.
  const uint64_t room = std::min<uint64_t>(room_in_transit(setup_->memory()), INT64_MAX);
  DirectCharge charge = charge_of_batch(shard_.settings(), *setup_, message.headers, request);
  auto read = direct_read(setup_, std::move(request), shard_.settings().max->batch,
                          static_cast<int64_t>(room), std::move(charge));
  if (!shard_.reader().push(shard_.home(), message, std::move(read), weight))
    refuse(message.reply, kTooManyWait);
  return true;
}

bool DirectGet::hold(const HostMessage& message, store::Ticket ticket) {
  Held get{ticket,
           message.from,
           std::string(message.subject),
           std::string(message.reply),
           std::string(message.headers),
           std::string(message.payload)};
  if (!shard_.reader().admit(get.from, get.weight())) return false;
  ++holds_of_[get.from];
  held_.push_back(std::move(get));
  if (ticket > awaited_) stream_.read_behind(awaited_ = ticket);
  return true;
}

// Requests that came later, behind newer messages, wait for a later ticket.
void DirectGet::committed(store::Ticket ticket) {
  while (!held_.empty() && held_.front().ticket <= ticket) {
    const Held get = std::move(held_.front());
    held_.pop_front();
    if (const auto of = holds_of_.find(get.from); --of->second == 0) holds_of_.erase(of);
    shard_.reader().leave(get.from, get.weight());
    if (shard_.host() != nullptr && setup_)
      answer({get.subject, get.reply, get.headers, get.payload, {}, get.from}, false);
  }
}

void DirectGet::refuse(std::string_view reply, std::string_view status) {
  shard_.host()->publish({reply, {}, status_block(status), {}});
}

}  // namespace pipit::js
