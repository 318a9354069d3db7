// The part presence: tells who is subscribed to a room.
#include "server/web/presence/presence.h"
#include "server/server_part.h"

namespace pipit {
namespace {

class PresencePart final : public ServerPart {
 public:
  explicit PresencePart(PartContext& context) : context_(context) {}

  Result<void> start(StartStep step) override {
    if (step == StartStep::services)
      for (const auto& loop : context_.loops) presence::serve(loop->reactor());
    return {};
  }

 private:
  PartContext& context_;
};

constexpr PartType kPresencePart{PartId::presence, &make_part<PresencePart>};

}  // namespace

const PartType* parts::presence() noexcept { return &kPresencePart; }

}  // namespace pipit
