#include "server/parts/leaf/link_responses.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/leaf/leaf_writer.h"
#include "protocol/subject.h"
#include "server/parts/leaf/account_interest.h"

namespace pipit {
namespace {

// The requester chooses a reply subject, and the leaf node stores it. Long ones have a limit of their own, so that they neither
// fill the leaf node's memory nor displace the usual ones.
constexpr size_t kMaxUsualReplyBytes = 256, kMaxLongReplies = 1024;

bool is_long_reply(std::string_view reply) { return reply.size() > kMaxUsualReplyBytes; }

}  // namespace

void LinkResponses::announce(std::string& lines, std::string_view reply, bool begins) {
  if (is_long_reply(reply)) long_replies_ = begins ? long_replies_ + 1 : long_replies_ - 1;
  const size_t at = lines.size();
  lines.resize(at + proto::interest_size(reply, {}));
  const char* const end = proto::write_interest(&lines[at], reply, {}, begins ? 1 : 0);
  lines.resize(static_cast<size_t>(end - lines.data()));
}

std::string LinkResponses::expect(std::string_view reply, int64_t now_ns) {
  if (!proto::is_valid_literal(reply) || is_loop_subject(reply)) return {};
  std::string lines = expire(now_ns);
  const bool is_announced = requests_.remembers(reply);
  if (!is_announced && is_long_reply(reply) && long_replies_ == kMaxLongReplies) return lines;
  requests_.add(reply, *rights_, now_ns);
  if (!is_announced && requests_.remembers(reply)) announce(lines, reply, true);
  return lines;
}

std::string LinkResponses::expire(int64_t now_ns) {
  std::vector<std::string> dropped;
  requests_.drop_old(now_ns, &dropped);
  std::string lines;
  for (const std::string& subject : dropped) announce(lines, subject, false);
  return lines;
}

bool LinkResponses::take(std::string_view subject, int64_t now_ns, std::string& lines) {
  if (!requests_.remembers(subject)) return false;
  const bool is_in_time = requests_.take(subject, now_ns);
  if (!requests_.remembers(subject)) announce(lines, subject, false);
  return is_in_time;
}

}  // namespace pipit
