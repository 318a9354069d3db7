// The part fronts: shares history, bans and presence with the other fronts of a hub.
#include <memory>

#include "server/parts/fronts/bans/front_bans.h"
#include "server/parts/fronts/front.h"
#include "server/parts/fronts/fronts.h"
#include "server/parts/fronts/history/history_copies.h"
#include "server/parts/fronts/presence/shared_presence.h"
#include "server/server_part.h"

namespace pipit {
namespace {

class FrontsPart final : public ServerPart {
 public:
  explicit FrontsPart(PartContext& context)
      : fronts_(context.broker, [&bans = context.bans](fronts::Front& front) {
          fronts::add_history_copies(front);
          front.add(std::make_unique<fronts::FrontBans>(front, bans));
          front.add(std::make_unique<presence::SharedPresence>(front));
        }) {}

  Result<void> start(StartStep step) override {
    if (step == StartStep::services) fronts_.take_settings();
    return {};
  }
  void stop(StopStep step) override {
    if (step == StopStep::services) fronts_.stop();
  }
  void take_settings() override { fronts_.take_settings(); }

 private:
  fronts::Fronts fronts_;
};

constexpr PartType kFrontsPart{
    PartId::fronts, &make_part<FrontsPart>, {&parts::leaf, &parts::history, &parts::presence}};

}  // namespace

const PartType* parts::fronts() noexcept { return &kFrontsPart; }

}  // namespace pipit
