// ResponsePermissions: the requests that were delivered to a client, and to which its user may therefore reply
// (Permissions::max_responses). One thread.
#pragma once
#include <cstddef>
#include <cstdint>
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
  // A request is forgotten to make room when there are kMaxRequests, or when their reply subjects add up to `max_bytes`.
  // It is the oldest of the size class that uses most of that limit, so long subjects do not displace ordinary ones.
  static constexpr size_t kMaxRequests = 65536;
  static constexpr size_t kDefaultMaxBytes = size_t{16} << 20;

  ResponsePermissions() = default;
  explicit ResponsePermissions(size_t max_bytes) : max_bytes_(max_bytes) {}
  ResponsePermissions(const ResponsePermissions&) = delete;
  ResponsePermissions& operator=(const ResponsePermissions&) = delete;

  bool empty() const { return by_reply_.empty(); }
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
  struct Request {
    std::string reply;
    int64_t left;  // replies that are still allowed; negative: no limit
    int64_t until_ns;
  };
  using Requests = std::list<Request>;  // the oldest first
  struct SizeClass {
    Requests requests;
    size_t bytes = 0;  // of their reply subjects
  };

  SizeClass& class_of(std::string_view reply);
  void forget(Requests::iterator request);

  size_t max_bytes_ = kDefaultMaxBytes;
  size_t bytes_ = 0;  // of all classes
  std::map<size_t, SizeClass> classes_;
  // The keys point into the requests.
  std::unordered_map<std::string_view, Requests::iterator> by_reply_;
};

}  // namespace pipit
