// DroppedPublishes: the health warning for an account's messages that were acknowledged although they can never be stored.
// Their publishers cannot receive an error, and would otherwise resend them forever.
#pragma once
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>

#include "pipit/result.h"

namespace pipit {
struct Account;
struct Broker;
}  // namespace pipit

namespace pipit::mqtt {

class DroppedPublishes {
 public:
  // [any thread] The next tend() reports the latest message.
  void add(std::string_view subject, const Error& error);
  // [the first reactor] Call it once a second. The warning ends ten minutes after the last message.
  void tend(Broker& broker, const Account& account, int64_t now_ns);
  // [the first reactor] Ends the warning now.
  void end(Broker& broker, const Account& account);

 private:
  int64_t warns_until_ns_ = 0;  // 0: there is no warning
  std::mutex mutex_;            // guards `unreported_`
  std::string unreported_;
};

}  // namespace pipit::mqtt
