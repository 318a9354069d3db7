// Wills: what is published when a client has gone, later: MQTT 5 lets a will wait, for a client that is back soon.
//
// One for each account. Any thread.
#pragma once
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "server/buffers/held_message.h"

namespace pipit::mqtt {

struct WillMessage {
  std::string subject, reply, headers, payload;
  uint8_t qos = 0;
  bool retain = false;
  uint32_t delay_s = 0;
  std::optional<uint32_t> expiry_s;  // counts from when it is published

  // `now_s`: Unix time.
  HeldMessage message(int64_t now_s) const;
};

class Wills {
 public:
  void delay(const std::string& client_id, WillMessage will, int64_t due_ns);
  // The client is back. If its session goes on, nothing is published; else the will is due now.
  void client_is_back(const std::string& client_id, bool goes_on);
  // Those whose time has come.
  std::vector<WillMessage> take_due(int64_t now_ns);

 private:
  struct Waiting {
    WillMessage will;
    int64_t due_ns;
  };
  std::mutex mutex_;
  std::map<std::string, Waiting> waiting_;  // by client id
};

}  // namespace pipit::mqtt
