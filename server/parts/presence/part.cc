// The optional part `presence`, which reports who is subscribed to a room.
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

  // Drops the rooms after the accounts' clients have closed on all reactors.
  void on_accounts_removed(const std::vector<Account*>& removed) override {
    Reactor& first = context_.loops[0]->reactor();
    const auto drop_rooms = [&first, removed] {
      for (const Account* const account : removed) presence::table_of(first)->drop(*account);
    };
    first.visit_all([](Reactor&) {}, drop_rooms);
  }

 private:
  PartContext& context_;
};

constexpr PartType kPresencePart{PartId::presence, &make_part<PresencePart>};

}  // namespace

const PartType* parts::presence() noexcept { return &kPresencePart; }

}  // namespace pipit
