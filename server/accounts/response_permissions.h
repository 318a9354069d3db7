// ResponsePermissions: the requests that were delivered to a client, and to which its user may therefore reply
// (Permissions::max_responses). One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/accounts/permission_set.h"

namespace pipit {

class ResponsePermissions {
 public:
  // The oldest request is forgotten to make room when there are kMaxRequests. The requesters choose the reply subjects,
  // so these are limited to `max_bytes` too. At that limit the longest is forgotten, which spares ordinary requests.
  static constexpr size_t kMaxRequests = 65536;
  static constexpr size_t kDefaultMaxBytes = size_t{16} << 20;

  ResponsePermissions() = default;
  explicit ResponsePermissions(size_t max_bytes) : max_bytes_(max_bytes) {}

  bool empty() const { return requests_.empty(); }
  void clear();
  // Call this when a request with the reply subject `reply` was delivered. Requires: `rights` have
  // max_responses, and do not allow publishing to `reply` anyway.
  void add(std::string_view reply, const PermissionSet& rights, int64_t now_ns);
  // Forgets the expired requests, and makes room for another one, as add() does. `dropped`, unless it is null,
  // gets their reply subjects.
  void drop_old(int64_t now_ns, std::vector<std::string>* dropped);
  // True until the request is forgotten, which may be some time after it has expired.
  bool remembers(std::string_view subject) const { return by_reply_.contains(subject); }
  bool has(std::string_view subject, int64_t now_ns) const;
  // Uses up one of the replies allowed to `subject`. False: none is allowed.
  bool take(std::string_view subject, int64_t now_ns);

 private:
  struct Request;
  using Requests = std::list<Request>;  // the oldest first
  using ByLength = std::multimap<size_t, Requests::iterator, std::greater<>>;
  struct Request {
    std::string reply;
    int64_t left;  // replies that are still allowed; negative: no limit
    int64_t until_ns;
    ByLength::iterator among_long;  // only if is_long()
  };

  // The byte limit cannot be reached without such a subject, so the others need no order by length.
  bool is_long(std::string_view reply) const { return reply.size() > max_bytes_ / kMaxRequests; }
  void forget(Requests::iterator request);

  size_t max_bytes_ = kDefaultMaxBytes;
  size_t bytes_ = 0;  // of the reply subjects in requests_
  Requests requests_;
  ByLength long_;
  std::unordered_map<std::string_view, Requests::iterator>
      by_reply_;  // the keys point into requests_
};

}  // namespace pipit
