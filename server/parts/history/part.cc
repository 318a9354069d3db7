// The part history: answers subscriptions with stored messages.
#include "server/parts/history/history.h"
#include "server/server_part.h"

namespace pipit {
namespace {

class HistoryPart final : public ServerPart {
 public:
  explicit HistoryPart(PartContext& context) : context_(context) {}

  Result<void> start(StartStep step) override {
    if (step == StartStep::services)
      for (const auto& loop : context_.loops) history::serve_history(loop->reactor());
    return {};
  }

 private:
  PartContext& context_;
};

constexpr PartType kHistoryPart{PartId::history, &make_part<HistoryPart>, {&parts::jetstream}};

}  // namespace

const PartType* parts::history() noexcept { return &kHistoryPart; }

}  // namespace pipit
