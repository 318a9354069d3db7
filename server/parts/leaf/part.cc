// The part leaf: accepts leaf nodes, and keeps the links to hubs.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/parts/leaf/inbound_leaf_link.h"
#include "server/parts/leaf/leaf_address.h"
#include "server/parts/leaf/leaf_directory.h"
#include "server/parts/leaf/remotes/hub_remotes.h"
#include "server/server_part.h"

namespace pipit {
namespace {

class LeafPart final : public ServerPart, private LinkReports {
 public:
  explicit LeafPart(PartContext& context) : context_(context) {}

  Result<void> start(StartStep step) override {
    if (step == StartStep::services) open();
    if (step == StartStep::running) context_.gate.pass([this] { take_settings(); });
    return {};
  }
  void stop(StopStep step) override {
    if (step == StopStep::links) remotes_->stop();
    if (step == StopStep::destroy) remotes_.reset();
  }
  void take_settings() override { remotes_->take_settings(); }

 private:
  void open() {
    Broker& broker = context_.broker;
    directory_.port = context_.listeners.port(kLeafTcp);
    if (directory_.port != 0)
      directory_.urls = leaf_urls(broker.options.leafnodes, directory_.port);
    const auto accept = [this](Reactor& reactor, Accepted accepted) -> RemoteEndpoint& {
      return RemoteEndpoint::open<InboundLeafLink>(reactor, std::move(accepted), directory_);
    };
    for (const auto& loop : context_.loops) loop->ingress().serve(Protocol::leaf, accept);
    const auto join = [this](uint16_t reactor, Dialed& dialed) {
      return context_.loops[reactor]->join(dialed);
    };
    remotes_.emplace(broker, directory_, join, context_.make_outbox);
    context_.links = this;
    broker.reaches_cluster = [this](const Endpoint& publisher, std::string_view subject) {
      return directory_.cluster_links.would_receive(publisher, subject);
    };
  }

  // LinkReports
  std::vector<std::string> lost() override { return remotes_->lost(); }
  std::vector<LeafnodeInfo> unconnected() override { return remotes_->unconnected(); }
  std::vector<OutboxInfo> outboxes() override { return remotes_->outboxes(); }

  PartContext& context_;
  LeafDirectory directory_;
  std::optional<HubRemotes> remotes_;
};

constexpr PartType kLeafPart{PartId::leaf, &make_part<LeafPart>};

}  // namespace

const PartType* parts::leaf() noexcept { return &kLeafPart; }

}  // namespace pipit
