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

void append_reply_interest(std::string& lines, std::string_view reply, bool begins) {
  const size_t at = lines.size();
  lines.resize(at + proto::interest_size(reply, {}));
  const char* const end = proto::write_interest(&lines[at], reply, {}, begins ? 1 : 0);
  lines.resize(static_cast<size_t>(end - lines.data()));
}

}  // namespace

std::string LinkResponses::expect(std::string_view reply, int64_t now_ns) {
  if (!proto::is_valid_literal(reply) || is_loop_subject(reply)) return {};
  std::string lines = expire(now_ns);
  const bool is_announced = requests_.remembers(reply);
  requests_.add(reply, *rights_, now_ns);
  if (!is_announced && requests_.remembers(reply)) append_reply_interest(lines, reply, true);
  return lines;
}

std::string LinkResponses::expire(int64_t now_ns) {
  std::vector<std::string> dropped;
  requests_.drop_old(now_ns, &dropped);
  std::string lines;
  for (const std::string& subject : dropped) append_reply_interest(lines, subject, false);
  return lines;
}

bool LinkResponses::take(std::string_view subject, int64_t now_ns, std::string& lines) {
  if (!requests_.remembers(subject)) return false;
  const bool is_in_time = requests_.take(subject, now_ns);
  if (!requests_.remembers(subject)) append_reply_interest(lines, subject, false);
  return is_in_time;
}

}  // namespace pipit
