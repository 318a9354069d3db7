// The part presence: tells who is subscribed to a room.
#include "server/parts/presence/presence.h"
#include "server/parts/presence/room_table.h"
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

  // When their clients have left on all reactors.
  void on_accounts_removed(const std::vector<Account*>& removed) override {
    context_.on_reactors([](size_t) {},
                         [this, removed] {
                           const auto table = presence::table_of(context_.loops[0]->reactor());
                           for (const Account* const account : removed) table->drop(*account);
                         });
  }

 private:
  PartContext& context_;
};

constexpr PartType kPresencePart{PartId::presence, &make_part<PresencePart>};

}  // namespace

const PartType* parts::presence() noexcept { return &kPresencePart; }

}  // namespace pipit
