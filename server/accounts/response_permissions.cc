#include "server/accounts/response_permissions.h"

#include <algorithm>
#include <bit>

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
  classes_.clear();
  bytes_ = 0;
}

// Usual inboxes are in the first class. Each further one doubles the length.
ResponsePermissions::SizeClass& ResponsePermissions::class_of(std::string_view reply) {
  constexpr size_t kFirstClassBytes = 64;
  return classes_[std::bit_floor(reply.size() / kFirstClassBytes)];
}

void ResponsePermissions::forget(Requests::iterator request) {
  SizeClass& size_class = class_of(request->reply);
  size_class.bytes -= request->reply.size();
  bytes_ -= request->reply.size();
  by_reply_.erase(request->reply);
  size_class.requests.erase(request);
}

void ResponsePermissions::drop_old(int64_t now_ns, std::vector<std::string>* dropped) {
  const auto drop_oldest = [&](SizeClass& from) {
    if (dropped != nullptr) dropped->push_back(from.requests.front().reply);
    forget(from.requests.begin());
  };
  for (auto& [length, each] : classes_)
    while (!each.requests.empty() && each.requests.front().until_ns < now_ns) drop_oldest(each);
  while (!empty() && (by_reply_.size() >= kMaxRequests || bytes_ >= max_bytes_)) {
    const auto use = [&](const auto& each) {
      return bytes_ >= max_bytes_ ? each.second.bytes : each.second.requests.size();
    };
    drop_oldest(std::ranges::max_element(classes_, {}, use)->second);
  }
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
  SizeClass& size_class = class_of(reply);
  const auto request =
      size_class.requests.insert(size_class.requests.end(), {std::string(reply), left, until});
  size_class.bytes += reply.size();
  bytes_ += reply.size();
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
