#include "server/client/js_api/api_window.h"

#include <utility>

#include "pipit/result.h"

namespace pipit {
namespace {

size_t memory_of(const ApiWindow::Call& call) {
  return sizeof call + call.subject.size() + call.reply.size() + call.body.size();
}

}  // namespace

ApiWindow::Turn ApiWindow::enter(uint64_t number, const Outgoing& request, size_t max_bytes) {
  if (waiting_.empty() && open_.size() < size_) {
    open_.push_back(number);
    return Turn::now;
  }
  Call call{number, std::string(request.subject), std::string(request.reply),
            std::string(request.bytes)};
  if (bytes_ + memory_of(call) > max_bytes) return Turn::never;
  push(std::move(call));
  return Turn::later;
}

void ApiWindow::push(Call call) {
  bytes_ += memory_of(call);
  waiting_.push_back(std::move(call));
}

ApiWindow::Call ApiWindow::next() {
  PIPIT_ASSERT(has_waiting());
  Call call = std::move(waiting_.front());
  waiting_.pop_front();
  ++popped_;
  bytes_ -= memory_of(call);
  open_.push_back(call.number);
  return call;
}

}  // namespace pipit
