// HubRemotes: all remotes of `leafnodes` of the current settings. Any thread; calls wait for each other.
#pragma once
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "server/parts/leaf/remotes/hub_remote.h"

namespace pipit {

class HubRemotes {
 public:
  // `make_outbox` is null if the server refuses options with an outbox.
  HubRemotes(Broker& broker, LeafDirectory& directory, HubRemote::MakeStream make_stream,
             LinkOutbox::Make make_outbox)
      : broker_(broker),
        directory_(directory),
        make_stream_(std::move(make_stream)),
        make_outbox_(make_outbox) {}

  // Applies the current settings: starts new remotes and stops removed ones. Unchanged remotes keep their links.
  void take_settings();
  void stop();
  // A sentence for each remote that has no connection.
  std::vector<std::string> lost();
  std::vector<OutboxInfo> outboxes();
  // The remotes that have no connection.
  std::vector<LeafnodeInfo> unconnected();

 private:
  Broker& broker_;
  LeafDirectory& directory_;
  const HubRemote::MakeStream make_stream_;
  const LinkOutbox::Make make_outbox_;
  std::mutex mutex_;  // protects the members below
  std::vector<std::shared_ptr<HubRemote>> remotes_;
  bool stopped_ = false;
};

}  // namespace pipit
