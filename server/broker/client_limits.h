// ClientLimits: the limits that in-process clients check on their calling thread. All clients of an
// account share ownership of one object, because they can outlive the server.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "pipit/options.h"
#include "protocol/limits.h"
#include "protocol/to_size.h"
#include "server/accounts/lower_limit.h"
#include "server/broker/domain_prefix.h"

namespace pipit {

struct ClientLimits {
  ClientLimits(const Options& options, const AccountLimits& account)
      : jetstream(options.jetstream.enabled || !options.default_js_domain.empty()),
        domain(options.jetstream.enabled ? options.jetstream.domain : "") {
    change(options, account);
  }

  // [one thread at a time] Also applies to existing clients.
  void change(const Options& now, const AccountLimits& account) {
    max_pending = to_size(now.max_pending);
    const int64_t payload = lower_limit(now.max_payload, account.max_payload);
    max_payload = payload < 0 ? proto::kMaxSize : payload;
    max_control_line = now.max_control_line;
    max_subscriptions = lower_limit(now.max_subscriptions > 0 ? now.max_subscriptions : -1,
                                    account.max_subscriptions);
    max_sub_tokens = now.max_sub_tokens;
    headers = !now.no_header_support;
  }

  std::atomic<size_t> max_pending;
  std::atomic<int64_t> max_payload;
  std::atomic<uint32_t> max_control_line;
  std::atomic<int64_t> max_subscriptions;  // negative: unlimited
  std::atomic<uint32_t> max_sub_tokens;
  std::atomic<bool> headers;
  const bool jetstream;  // this server has streams, or uses those of a hub
  const DomainPrefix domain;
};

}  // namespace pipit
