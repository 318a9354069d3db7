// SessionCopier: subscribes on behalf of sessions, and queues the messages that their publishers do
// not queue themselves:
//
// - What a NATS client publishes to a stream. It is as safe as an MQTT message with QoS 1, so it takes the same way to each
//   session with such a subscription, whether its client is connected or not. The stream alone decides whether the message is new,
//   and when it expires (pending_copies.h). NotedCopies completes the copies that a restart interrupts.
// - Messages with QoS 1 and 2 of other servers (across_links.h) and other accounts (imported_copies.h).
// - Messages with QoS 1 and 2 that Delivery brings to a seat (shared_subscriptions.h): delayed wills, messages of streams and of other accounts, and those
//   that the chosen member of a queue group could not take.
//
// It also receives the retained messages that NATS clients set by publishing to $MQTT.rmsgs.
//
// One for each account, on the first reactor, which owns it.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/broker/internal_endpoint.h"
#include "server/broker/mqtt_subjects.h"
#include "server/buffers/memory/ledger.h"
#include "server/parts/mqtt/noted_copies.h"
#include "server/parts/mqtt/open_writes.h"
#include "server/parts/mqtt/peers/live_ids.h"
#include "server/parts/mqtt/pending_copies.h"
#include "server/parts/mqtt/sessions/session.h"
#include "server/parts/mqtt/shared_subscriptions.h"

namespace pipit::mqtt {

class MqttAccount;
struct StoredPublish;

class SessionCopier final : public InternalEndpoint {
 public:
  // `closed` is called when the reactor closes it.
  static SessionCopier& open(Reactor& reactor, MqttAccount& realm, SharedSubscriptions& seats,
                             std::function<void()> closed);
  SessionCopier(Reactor& reactor, uint32_t slot, uint64_t cid, MqttAccount& realm,
                SharedSubscriptions& seats, std::function<void()> closed);

  // [any thread] Replaces a session's filters `before` with `now`; both may omit unchanged filters.
  // The change is effective on return. `device` is null if the client is offline.
  void change(const Session& session, const QueueFilters& before, const QueueFilters& now,
              const Origin* device);

  // [any thread] The unshared patterns of the sessions of clients.
  std::vector<std::string> patterns();
  bool has_pattern(std::string_view pattern);
  bool has_patterns();

  // [the reactor] Call it before the account is loaded from JetStream, and with false when its state is not kept there.
  void follow_storage(bool has_store);
  // [the reactor] Closes the copier, and removes the sessions' interest from the account.
  void withdraw();

  // [the reactor, not inside a delivery] Calls `then`, perhaps inside a delivery, when the copies of all messages that it
  // has received so far are stored or have failed.
  void after_copies(const std::function<void()>& then);
  NotedCopies& noted() { return noted_; }
  // [the reactor]
  const LiveIds& live_ids() const { return live_ids_; }
  // [the reactor] One entry for each copy of a message that was noted at this Unix time, as in PendingCopies::Copy::share.
  std::vector<Share> targets(std::string_view subject, int64_t noted_ns);

  // Endpoint
  bool has_bare_entries() const override { return true; }
  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;
  void flush() override;
  void on_settings(const Settings& before) override;

 private:
  void on_close() override;
  void store(PendingCopies::Copy& ready);
  void store_imported(const std::shared_ptr<StoredPublish>& copy, uint64_t import_write);
  // False: the same message has just come by another pattern.
  bool is_new_import(const proto::Message& message);
  std::shared_ptr<const StreamImports> current_imports() const;
  void set_imports(std::shared_ptr<const StreamImports> imports);
  router::SubRef own_ref() const { return {slot_, 0, heard_since_, reactor_.index()}; }
  router::SubRef peers_ref() const {
    return {slot_, kMqttPeerPatterns, heard_since_, reactor_.index()};
  }
  void take_retained(const proto::Message& message, uint64_t origin_cid);
  void end_copy(uint64_t number, size_t bytes);
  void add(const std::string& pattern, bool of_peer);
  void remove(const std::string& pattern, bool of_peer);
  void announce_later(const std::string& pattern);
  void announce(const std::string& pattern);

  MqttAccount& realm_;
  SharedSubscriptions& seats_;
  const std::function<void()> closed_;
  // The generation of its SubRefs, which have no subscriptions here. SubRef::sub is the number of a seat, kMqttPeerPatterns, or 0.
  const uint32_t heard_since_;
  uint32_t retained_since_ = 0;  // the generation of its subscription to $MQTT.rmsgs
  std::mutex mutex_;             // guards the next three
  std::map<std::string, uint32_t, std::less<>> wanted_by_;  // reference counts of the patterns
  // The same for the sessions of linked servers. Links do not announce these, or a server's own interest would return to it.
  std::map<std::string, uint32_t, std::less<>> wanted_by_peers_;
  std::shared_ptr<const StreamImports> imports_;  // those that have entries for them
  // Used only on the reactor:
  // The latest message of a stream import since the last flush(), and its subjects in this account.
  Origin last_import_;
  std::vector<std::string> last_import_subjects_;
  std::set<uint64_t> import_writes_;            // the open ones, as in PendingCopies::Copy
  std::vector<PendingCopies::Copy> collected_;  // since the last flush()
  OpenWrites copies_;
  PendingCopies pending_{copies_};
  // While the store is full, copies wait in memory for another attempt. Beyond 16 MiB, or without room, they get only one.
  uint64_t storing_bytes_ = 0;
  MemoryCharge copying_bytes_;  // these bytes, and those of `pending_`
  LiveIds live_ids_;
  // The copies in progress that no start can complete, by their numbers in `copies_`.
  struct Unnoted {
    std::weak_ptr<const StoredPublish> copy;
    std::string stream;
  };
  std::map<uint64_t, Unnoted> unnoted_;
  NotedCopies noted_{*this, reactor_, realm_};
};

}  // namespace pipit::mqtt
