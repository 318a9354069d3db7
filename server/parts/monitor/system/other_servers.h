// OtherServers: the servers whose statistics reach the system account by leaf links. The tool `nats` waits for as many
// answers to a ping as a server counts, so too many cost it a timeout, and too few hide servers.
//
// One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace pipit {

class OtherServers {
 public:
  explicit OtherServers(std::string own_id) : own_id_(std::move(own_id)) {}

  // Notes the event $SYS.SERVER.<id>.STATSZ or .SHUTDOWN, and ignores other subjects. True if the server is new.
  bool note(std::string_view subject, int64_t now_ns);
  // Forgets the servers that have sent nothing for 90 s, as nats-server does, and counts the rest.
  size_t count(int64_t now_ns);

 private:
  const std::string own_id_;
  std::map<std::string, int64_t, std::less<>> last_heard_ns_;  // by server id
};

}  // namespace pipit
