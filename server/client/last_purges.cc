#include "server/client/last_purges.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "server/broker/reactor.h"
#include "server/client/inproc_client.h"
#include "server/client/js_api/js_api_client.h"

namespace pipit {
namespace {

constexpr int64_t kLastPurgeNs = 2 * kNsPerSecond;

}  // namespace

void LastPurges::send(const Account& account, OpenTransfers& transfers) {
  if (std::exchange(transfers.ended, true) || transfers.purges.empty()) return;
  ++senders_;
  JsApiClient& api =
      JsApiClient::open(reactor_, account, {"_INBOX.", kLastPurgeNs, 0, true}, [this] {
        --senders_;
        check_done();
      });
  const auto left = std::make_shared<size_t>(transfers.purges.size());
  const auto answered = [&api, left](const JsApiClient::Answer*) {
    if (--*left == 0) api.later([&api] { api.close(proto::CloseReason::client_closed); });
  };
  for (const auto& [number, purge] : std::exchange(transfers.purges, {}))
    api.ask(purge.subject, {}, purge.body, kLastPurgeNs, answered);
}

void LastPurges::send_all(std::function<void()> done) {
  for (uint32_t slot = 0; slot < reactor_.slot_count(); ++slot)
    if (Endpoint* const each = reactor_.at(slot); each != nullptr && each->way() == kInProcess)
      send(each->account(), static_cast<InprocClient*>(each)->link().transfers);
  done_ = std::move(done);
  check_done();
}

void LastPurges::check_done() {
  if (senders_ == 0 && done_) std::exchange(done_, nullptr)();
}

}  // namespace pipit
