#include "server/parts/mqtt/sessions/permission_updates.h"

#include "server/broker/reactor.h"
#include "server/parts/mqtt/service.h"
#include "server/parts/mqtt/sessions/session_permissions.h"

namespace pipit::mqtt {

void PermissionUpdates::apply(Reactor& first, const std::function<void()>& done) {
  const std::pair now(first.settings().login_version,
                      first.settings().options.mqtt.filter_subscriptions);
  const auto client_ids = std::make_shared<std::vector<std::string>>();
  if (std::exchange(applied_, now) != now)
    realm_.sessions().for_each_absent(
        [&](const Session& session, int64_t) { client_ids->push_back(session.client_id); });
  apply_batch(first, client_ids, done);
}

// Batches keep each turn short, and limit the saves in progress.
void PermissionUpdates::apply_batch(Reactor& first,
                                    const std::shared_ptr<std::vector<std::string>>& client_ids,
                                    const std::function<void()>& done) {
  constexpr int kBatch = 128;
  if (realm_.is_retired(first)) return done();
  for (int i = 0; i < kBatch && !client_ids->empty(); ++i) {
    apply_to(first, client_ids->back());
    client_ids->pop_back();
  }
  const auto next = [this, &first, client_ids, done] {
    first.mailbox().post([this, owner = realm_.shared_from_this(), &first, client_ids, done] {
      client_ids->empty() ? done() : apply_batch(first, client_ids, done);
    });
  };
  if (!saves_.wait(next)) next();
}

void PermissionUpdates::apply_to(Reactor& first, const std::string& client_id) {
  std::shared_ptr<Session> changed =
      realm_.sessions().take_absent_if(client_id, [&](Session& session) {
        return follow_settings(session, first.settings(), realm_.account().name);
      });
  if (changed == nullptr) return;
  const auto open =
      std::make_shared<OpenSession>(realm_, first, Sessions::kServer, std::move(changed));
  save(*open);
  open->end();
}

void PermissionUpdates::save(OpenSession& session) {
  session.save([this, number = saves_.begin()](const OpenSession::Saved&) { saves_.end(number); });
}

}  // namespace pipit::mqtt
