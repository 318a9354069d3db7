#include "server/parts/fronts/history/history_copies.h"

#include <map>
#include <memory>
#include <set>
#include <string>

#include "jetstream/jetstream.h"
#include "protocol/quote.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/parts/fronts/front.h"
#include "server/parts/fronts/fronts.h"
#include "server/parts/fronts/history/copy_store.h"
#include "server/parts/fronts/history/stream_copy.h"
#include "server/parts/jetstream/setup/configured_streams.h"

namespace pipit::fronts {
namespace {

class HistoryCopies final : public Part {
 public:
  explicit HistoryCopies(Front& front) : front_(front) { follow_settings(); }

  void on_settings() override { follow_settings(); }
  void on_line() override {
    for (auto& [name, copy] : copies_) copy.on_line();
  }
  void on_tick() override {
    for (auto& [name, copy] : copies_) copy.on_tick();
  }
  void report(FrontStatus& status) const override {
    for (const auto& [name, copy] : copies_) copy.report(status);
  }

 private:
  void follow_settings() {
    Broker& broker = front_.reactor().broker();
    const std::shared_ptr<const Settings> settings = broker.settings();
    const std::string& account = front_.account().name;
    std::set<std::string> kept = declared_stream_names(*settings, account), wanted;
    if (const RoomOptions* const rooms = front_.account().rooms())
      for (const std::string& name : rooms->history)
        if (kept.insert(name).second) wanted.insert(name);
    std::erase_if(copies_, [&wanted](const auto& each) { return !wanted.contains(each.first); });
    for (const std::string& name : wanted)
      copies_.try_emplace(name, front_, broker.fronts->origins(), name).first->second.compare();
    js::Manager* const manager = broker.jetstream->find(account);
    if (manager == nullptr) return;
    manager->run_on_worker([&broker, manager, kept] {
      for (const js::SetupRef& stream : manager->catalogue().all()) {
        if (kept.contains(stream->name())) continue;
        if (const Result<void> deleted = delete_copy(*manager, stream->name()); !deleted)
          broker.log.line(LogLevel::warning,
                          "The copy of " + proto::quoted(stream->name()) +
                              " is not needed, and cannot be deleted: " + deleted.error().text);
      }
    });
  }

  Front& front_;
  std::map<std::string, StreamCopy> copies_;
};

}  // namespace

void add_history_copies(Front& front) {
  if (!front.is_hub()) front.add(std::make_unique<HistoryCopies>(front));
}

}  // namespace pipit::fronts
