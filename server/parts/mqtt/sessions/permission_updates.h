// PermissionUpdates: applies changed permissions to the offline sessions of one account, and lets a reload wait until all
// affected sessions are saved. Connections apply their own permissions, and OpenSession does when it releases a session.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/parts/mqtt/open_writes.h"
#include "server/parts/mqtt/sessions/open_session.h"

namespace pipit::mqtt {

class PermissionUpdates {
 public:
  explicit PermissionUpdates(MqttAccount& realm) : realm_(realm) {}

  // [the first reactor] Call it when all reactors have the new settings. Calls `done` there, unless the server stops.
  void apply(Reactor& first, const std::function<void()>& done);
  // [the first reactor] Does nothing unless the session is offline and has no holder.
  void apply_to(Reactor& first, const std::string& client_id);
  // [the reactor of `session`] Saves a session whose permissions have changed. apply() waits for the save.
  void save(OpenSession& session);
  // [any thread] The account was removed and its endpoints are closed, so no save will finish.
  void abandon() { saves_.end_all(); }

 private:
  void apply_batch(Reactor& first, const std::shared_ptr<std::vector<std::string>>& client_ids,
                   const std::function<void()>& done);

  MqttAccount& realm_;
  OpenWrites saves_;
  // Settings::login_version and `filter_subscriptions` at the last apply().
  std::optional<std::pair<uint32_t, bool>> applied_;
};

}  // namespace pipit::mqtt
