// LinkResponses applies `allow_responses` to the user of a leaf node. Used on the thread of its link.
//
// A hub announces only the interest that the user may publish to. So it also announces the reply subject of each request that it
// sends, until the responses are used up. The leaf node then needs no record of requests, and may be any server.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/accounts/permission_set.h"
#include "server/accounts/response_permissions.h"

namespace pipit {

class LinkResponses {
 public:
  // `rights` must have max_responses.
  explicit LinkResponses(std::shared_ptr<const PermissionSet> rights)
      : rights_(std::move(rights)) {}

  // The first two are for subjects that the link's rules deny.
  // Records a request. Returns the protocol lines that must be sent before it.
  std::string expect(std::string_view reply, int64_t now_ns);
  // Uses up one response, and appends the protocol lines to send. False: the message must be dropped.
  bool take(std::string_view subject, int64_t now_ns, std::string& lines);
  // True if a response to `subject` is still allowed.
  bool awaits(std::string_view subject, int64_t now_ns) const {
    return requests_.has(subject, now_ns);
  }
  // Forgets the expired requests. Returns the protocol lines to send.
  std::string expire(int64_t now_ns);

 private:
  // Lower than a client's limit: the leaf node stores each subject as a subscription, at several times its size.
  static constexpr size_t kMaxReplyBytes = size_t{4} << 20;

  const std::shared_ptr<const PermissionSet> rights_;
  ResponsePermissions requests_{kMaxReplyBytes};
};

}  // namespace pipit
