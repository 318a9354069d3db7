// Requester: identifies the sender of an API request for the audit advisory. The lookup starts
// before the reply is sent, because many tools disconnect right after the reply.
//
// [home 0] All calls except the constructor.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "jetstream/runtime/host.h"

namespace pipit::js {

class Requester : public std::enable_shared_from_this<Requester> {
 public:
  using Tell = std::function<void(const std::string& client)>;

  explicit Requester(const HostMessage& request) : from_(request.from), headers_(request.headers) {}
  // Asks the host to describe the sender, at most once.
  void look_up(Host& host);
  // Calls look_up(), and passes the result of Host::describe() to `tell`, now or later.
  void when_known(Host& host, Tell tell);

 private:
  const uint64_t from_;
  const std::string headers_;
  bool asked_ = false;
  std::optional<std::string> client_;
  Tell tell_;
};

}  // namespace pipit::js
