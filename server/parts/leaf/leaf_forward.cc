// LeafLink::forward(): messages that an outbox passes to the hub.
#include <algorithm>
#include <string>
#include <utility>

#include "protocol/leaf/leaf_writer.h"
#include "protocol/limits.h"
#include "protocol/writer.h"
#include "server/accounts/account.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/parts/leaf/leaf_link.h"

namespace pipit {

void LeafLink::allow_forwarding(SubjectPermissions sent) {
  Permissions rights;
  rights.publish = std::move(sent);
  forwards_ = std::make_unique<const PermissionSet>(rights, false, PermissionSet::Holder::link);
  constexpr uint32_t kSubjects = 1024;
  forwarded_ = std::make_unique<router::MatchCache>(account().interest, kSubjects);
}

// `groups`: the queue groups that get it at the other side.
bool LeafLink::is_heard(std::string_view subject, std::string& groups) {
  const router::MatchResult& match = *forwarded_->find(subject);
  const auto is_here = [this](const router::SubRef& ref) {
    return ref.connection == slot_ && ref.reactor == reactor_.index() &&
           ref.import >= router::kByLink;
  };
  const auto is_near = [](const router::SubRef& ref) { return ref.import < router::kByLink; };
  for (const router::QueueGroup& group : match.groups) {
    if (!std::ranges::any_of(group.members, is_here) || std::ranges::any_of(group.members, is_near))
      continue;
    groups += (groups.empty() ? "" : " ") + group.name;
  }
  return !groups.empty() || std::ranges::any_of(match.plain, is_here);
}

LeafLink::Reach LeafLink::reach(std::string_view subject) {
  if (closing_ || !joined_ || forwards_ == nullptr) return Reach::nobody;
  if (!reactor_.verdicts().allowed(*forwards_, subject)) return Reach::denied;
  std::string groups;
  return is_heard(subject, groups) ? Reach::somebody : Reach::nobody;
}

size_t LeafLink::room_to_forward() const {
  return throttle_.consumer_limit() - std::min(throttle_.consumer_limit(), outbound_.pending());
}

void LeafLink::forward(const Outgoing& message) {
  if (closing_) return;
  std::string groups;
  is_heard(message.subject, groups);
  // The stream must get the message, even if the line has no room for all queue groups.
  while (!groups.empty() &&
         message.subject.size() + message.reply.size() + groups.size() > proto::kMaxLeafNames) {
    const size_t last = groups.rfind(' ');
    groups.resize(last == std::string::npos ? 0 : last);
  }
  write_gathered();
  write_copy(message, groups);
}

void LeafLink::write_copy(const Outgoing& message, std::string_view groups) {
  const std::string_view headers = peer_.headers ? message.headers : std::string_view();
  const std::string header_size = headers.empty() ? "" : std::to_string(headers.size());
  const std::string size = std::to_string(headers.size() + message.bytes.size());
  ChunkPool& chunks = reactor_.chunks();
  Outbound& out = outbound_.next();
  char* const begin = out.room(
      proto::leaf_message_size(message.subject, message.reply, groups, header_size, size), chunks);
  const char* const end =
      proto::write_leaf_message(begin, message.subject, message.reply, groups, header_size, size);
  out.commit(static_cast<size_t>(end - begin));
  for (const std::string_view part : {headers, message.bytes, proto::kCrlf})
    out.append(part, chunks);
  largest_sent_ = std::max(largest_sent_, headers.size() + message.bytes.size());
  stats_.count_out(headers.size() + message.bytes.size());
  reactor_.mark_dirty(*this);
}

}  // namespace pipit
