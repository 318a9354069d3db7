#include "server/accounts/access.h"

#include <utility>

#include "protocol/reserved_tokens.h"
#include "protocol/subject.h"

namespace pipit {

void Access::change(std::shared_ptr<const PermissionSet> rights) {
  const bool same = rights->max_responses() == rights_->max_responses() &&
                    rights->responses_expire_ns() == rights_->responses_expire_ns();
  rights_ = std::move(rights);
  if (!same) requests_.clear();
  inbox_prefix_.clear();
}

bool Access::reads_inboxes_like(std::string_view subject) const {
  constexpr size_t kMaxPrefixBytes = 80;
  const std::string_view prefix = subject.substr(0, subject.rfind('.') + 1);
  if (prefix.empty() || prefix.size() == subject.size()) return false;
  if (prefix == inbox_prefix_) return true;
  if (prefix.size() > kMaxPrefixBytes || !proto::is_inbox(prefix)) return false;
  const std::string pattern = std::string(prefix) + '*';
  if (!proto::is_valid_subject(pattern) || !rights_->may_read(pattern) ||
      rights_->overlaps_deny(pattern, {}))
    return false;
  inbox_prefix_ = prefix;
  return true;
}

}  // namespace pipit
