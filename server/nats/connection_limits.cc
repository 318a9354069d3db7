// Applies the limits of a client's account and its own. They are merged at the login and after a reload, so
// a publish compares one number.
#include "server/accounts/lower_limit.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/nats/connection.h"

namespace pipit {
void Connection::take_limits(const AccountLimits& limits) {
  const Options& options = reactor_.settings().options;
  const AccountLimits own = own_limits();
  max_payload_ = lower_limit(options.max_payload, lower_limit(limits.max_payload, own.max_payload));
  max_subscriptions_ = lower_limit(options.max_subscriptions > 0 ? options.max_subscriptions : -1,
                                   lower_limit(limits.max_subscriptions, own.max_subscriptions));
  renew_unjudged();
}

bool Connection::join_account() {
  const AccountLimits limits = broker_.limits_of(account());
  take_limits(limits);
  if (admitted_to_ == account_) return true;
  leave_account();
  admitted_to_ = account_;
  const int64_t others = account_->admitted.fetch_add(1, std::memory_order_relaxed);
  if (limits.max_connections < 0 || others < limits.max_connections) return true;
  close_with(proto::err::kMaxAccountConnections, proto::CloseReason::max_account_connections);
  return false;
}

// Closes clients above a lowered limit, as nats-server does.
void Connection::on_account_limits() {
  const AccountLimits limits =
      admitted_to_ == nullptr ? AccountLimits() : broker_.limits_of(account());
  take_limits(limits);
  if (admitted_to_ == nullptr) return;
  if (limits.max_connections >= 0) {
    int64_t all = admitted_to_->admitted.load(std::memory_order_relaxed);
    while (all > limits.max_connections)
      // One less for those who ask next, on whatever reactor.
      if (admitted_to_->admitted.compare_exchange_weak(all, all - 1, std::memory_order_relaxed)) {
        admitted_to_ = nullptr;
        return close_with(proto::err::kMaxAccountConnections,
                          proto::CloseReason::max_account_connections);
      }
  }
  if (max_subscriptions_ >= 0 && subscriptions_.size() > static_cast<size_t>(max_subscriptions_))
    close_with(proto::err::kMaxSubscriptions, proto::CloseReason::max_subscriptions);
}

}  // namespace pipit
