// Requester: who sent a request of the API, for the advisory about it. The server is asked while the client still
// waits for its answer, as many a tool hangs up behind that.
//
// [home 0] All calls but the constructor.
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
  // Asks the host, unless that was done before.
  void look_up(Host& host);
  // The same, and has `tell` called with what Host::describe() says, now or later.
  void when_known(Host& host, Tell tell);

 private:
  const uint64_t from_;
  const std::string headers_;
  bool asked_ = false;
  std::optional<std::string> client_;
  Tell tell_;
};

}  // namespace pipit::js
