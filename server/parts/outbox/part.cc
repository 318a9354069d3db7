// The part outbox: gives remotes their outboxes, and protects the consumers of these.
#include <memory>
#include <string>
#include <string_view>

#include "protocol/quote.h"
#include "server/parts/jetstream/setup/outbox_stream.h"
#include "server/parts/outbox/outbox.h"
#include "server/server_part.h"

namespace pipit {
namespace {

class OutboxPart final : public ServerPart {
 public:
  explicit OutboxPart(PartContext& context) : broker_(context.broker) {
    context.make_outbox = [](Broker& broker, Reactor& home,
                             const LeafRemote& remote) -> std::shared_ptr<LinkOutbox> {
      return std::make_shared<Outbox>(broker, home, remote);
    };
  }

  std::string guard_consumer(const std::string& account, std::string_view stream,
                             std::string_view consumer) override {
    const std::shared_ptr<const Settings> settings = broker_.settings();
    for (const LeafRemote& remote : settings->options.leafnodes.remotes)
      if (consumer == kOutboxConsumer && !remote.outbox.subjects.empty() &&
          remote.outbox.stream == stream && broker_.accounts.get(remote.account).name == account)
        return "consumer belongs to the outbox " + proto::quoted(stream) +
               "; remove the outbox from the configuration first";
    return {};
  }

 private:
  Broker& broker_;
};

constexpr PartType kOutboxPart{
    PartId::outbox, &make_part<OutboxPart>, {&parts::leaf, &parts::jetstream}};

}  // namespace

const PartType* parts::outbox() noexcept { return &kOutboxPart; }

}  // namespace pipit
