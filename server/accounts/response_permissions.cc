#include "server/accounts/response_permissions.h"

#include <algorithm>

#include "pipit/result.h"

namespace pipit {
namespace {

// A reply to such a subject would be a JetStream request with the replying client's permissions.
bool is_jetstream_request(std::string_view subject) {
  constexpr std::string_view kPrefix = "$JS.";
  if (!subject.starts_with(kPrefix)) return false;
  const std::string_view rest = subject.substr(kPrefix.size());
  const size_t dot = rest.find('.');
  if (rest.substr(0, dot) == "API") return true;
  if (dot == rest.npos) return false;
  const std::string_view behind = rest.substr(dot + 1);  // $JS.<domain>.API
  return behind.substr(0, behind.find('.')) == "API";
}

}  // namespace

void ResponsePermissions::clear() {
  by_reply_.clear();
  long_.clear();
  requests_.clear();
  bytes_ = 0;
}

void ResponsePermissions::forget(Requests::iterator request) {
  bytes_ -= request->reply.size();
  if (is_long(request->reply)) long_.erase(request->among_long);
  by_reply_.erase(request->reply);
  requests_.erase(request);
}

void ResponsePermissions::drop_old(int64_t now_ns, std::vector<std::string>* dropped) {
  const auto drop = [&](Requests::iterator request) {
    if (dropped != nullptr) dropped->push_back(request->reply);
    forget(request);
  };
  while (!requests_.empty() &&
         (requests_.front().until_ns < now_ns || requests_.size() >= kMaxRequests))
    drop(requests_.begin());
  while (bytes_ >= max_bytes_ && !long_.empty()) drop(long_.begin()->second);
}

void ResponsePermissions::add(std::string_view reply, const PermissionSet& rights, int64_t now_ns) {
  PIPIT_ASSERT(rights.max_responses() != 0);
  if (is_jetstream_request(reply)) return;
  drop_old(now_ns, nullptr);
  int64_t left = std::max<int64_t>(rights.max_responses(), -1);
  if (const auto before = by_reply_.find(reply); before != by_reply_.end()) {
    if (left > 0) left += before->second->left;
    forget(before->second);
  }
  const int64_t expire = rights.responses_expire_ns();
  const int64_t until = expire < 0 || expire > INT64_MAX - now_ns ? INT64_MAX : now_ns + expire;
  const auto request = requests_.insert(requests_.end(), {std::string(reply), left, until, {}});
  bytes_ += reply.size();
  if (is_long(reply)) request->among_long = long_.emplace(reply.size(), request);
  by_reply_.emplace(request->reply, request);
}

bool ResponsePermissions::has(std::string_view subject, int64_t now_ns) const {
  const auto found = by_reply_.find(subject);
  return found != by_reply_.end() && now_ns <= found->second->until_ns;
}

bool ResponsePermissions::take(std::string_view subject, int64_t now_ns) {
  const auto found = by_reply_.find(subject);
  if (found == by_reply_.end()) return false;
  const Requests::iterator request = found->second;
  const bool in_time = now_ns <= request->until_ns;
  if (!in_time || (request->left > 0 && --request->left == 0)) forget(request);
  return in_time;
}

}  // namespace pipit
