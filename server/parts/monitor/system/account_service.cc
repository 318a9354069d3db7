#include "server/parts/monitor/system/account_service.h"

#include <algorithm>
#include <utility>

#include "server/broker/reactor.h"
#include "server/parts/monitor/system/server_subscriber.h"

namespace pipit {

void AccountService::listen(std::string_view subject) {
  if (subscriber_ == nullptr || std::ranges::find(heard_, subject) != heard_.end()) return;
  subscriber_->listen(account_, subject);
  heard_.push_back(subject);
  ++subscriptions_;
}

void AccountService::stop_listening() {
  if (subscriber_ == nullptr) return;
  for (const std::string_view subject : std::exchange(heard_, {}))
    subscriber_->stop_listening(account_, subject);
  subscriptions_ = 0;
}

void AccountService::publish_in(Account& account, std::string_view subject,
                                std::string_view payload) {
  // An account name may contain whitespace, which is invalid in a subject.
  if (subscriber_ != nullptr && subject.find_first_of(" \t\r\n") == subject.npos)
    reactor_.delivery().publish_in(account, subject, payload);
}

bool AccountService::has_interest(std::string_view subject) {
  return subscriber_ != nullptr && reactor_.delivery().has_interest(account_, subject);
}

}  // namespace pipit
