#include "server/parts/history/history_meter.h"

#include <functional>

#include "server/ingress/remote_endpoint.h"

namespace pipit::history {

HistoryMeter::HistoryMeter(Endpoint& client, const js::StreamSetup& stream,
                           std::string_view subject)
    : admission_(client.way() == kInProcess ? nullptr
                                            : &static_cast<RemoteEndpoint&>(client).admission()),
      subject_(std::hash<std::string_view>()(subject) + static_cast<uint64_t>(stream.created_ns)) {}

int64_t HistoryMeter::wait_ns(uint64_t first, uint64_t last) const {
  return admission_ == nullptr ? 0 : admission_->history_wait_ns({subject_, first, last});
}

void HistoryMeter::count(uint64_t first, uint64_t last, size_t messages, size_t bytes) const {
  if (admission_ != nullptr) admission_->count_history({subject_, first, last}, messages, bytes);
}

}  // namespace pipit::history
