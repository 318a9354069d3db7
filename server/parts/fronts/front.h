// Front: this server as one of the fronts of one account (LeafRemote::rooms, LeafnodeOptions::rooms). It knows the state of
// the hub link and of the other front-end servers, and owns the tasks that share history, bans and presence.
//
// It lives on one reactor, which owns it, and which also has the link to the hub. Use it on that thread only. It closes when
// a reload removes `rooms`, or the server stops.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/broker/interfaces/front_service.h"
#include "server/broker/interfaces/front_status.h"
#include "server/broker/internal_endpoint.h"
#include "server/buffers/outgoing.h"
#include "server/client/js_api/js_api_client.h"
#include "server/parts/fronts/front_list.h"

namespace pipit::fronts {

class Fronts;

// A task of a front. All calls come on its reactor, outside of deliveries. The destructor runs when the front closes, after
// JsApiClient has answered all open questions with null. It must not publish, and need not unsubscribe.
class Part {
 public:
  virtual ~Part() = default;
  // Front::line() has changed. A part begins with Line::down; on a hub this call follows at once.
  virtual void on_line() {}
  // Called when another front appears, returns, falls silent or is replaced. See
  // OtherFront::is_alive.
  virtual void on_front([[maybe_unused]] const OtherFront& front) {}
  // After each heartbeat of another front, which may have a new revision.
  virtual void on_heartbeat([[maybe_unused]] const OtherFront& front) {}
  // Called after a reload, which may have changed the account's options.
  virtual void on_settings() {}
  // Five times in each Front::heartbeat_ns(), so once a second.
  virtual void on_tick() {}
  // Adds the part's statistics and problems for monitoring. Called after each tick, and by
  // Front::report().
  virtual void report([[maybe_unused]] FrontStatus& status) const {}
};

class Front final : public InternalEndpoint {
 public:
  // Called inside a delivery, where nothing can be published: use later(). The views end with the call.
  using Receive = std::function<void(std::string_view subject, std::string_view payload)>;

  static Front& open(Fronts& owner, Reactor& reactor, const Account& account, bool is_hub);
  Front(Fronts& owner, Reactor& reactor, uint32_t slot, uint64_t cid, const Account& account,
        bool is_hub);
  ~Front() override;

  void add(std::unique_ptr<Part> part) { parts_.push_back(std::move(part)); }
  // Begins the heartbeats, after all parts were added.
  void start();

  // ---- The hub.
  // True if this server is the hub itself. line() is then always `up`, and the hub's streams are local.
  bool is_hub() const { return is_hub_; }
  Line line() const { return line_; }
  // Begins the subjects of the hub's JetStream API: "$JS.hub.API.", or "$JS.API." on the hub itself. "$KV.BUCKET.KEY" may
  // follow on a front-end server; on the hub use that subject alone. Empty while the link is down, or the hub has no usable domain.
  const std::string& hub_api() const { return hub_api_; }
  // The bytes of the largest message that passes the link in both directions.
  size_t max_payload() const;
  // Returns the first of these permissions that the hub denies, such as "publish to x.*"; empty if
  // there is none, or the link is down. A subject that begins with a letter is relative to
  // hub_api(). The only wildcard is `*`.
  std::string denied_right(std::initializer_list<std::string_view> publish,
                           std::initializer_list<std::string_view> subscribe) const;
  // For requests to the hub's JetStream and to this server's. It may write to the bucket of bans.
  JsApiClient& api() const { return *api_; }

  // ---- The other fronts.
  const std::string& name() const { return name_; }  // this server's name
  const std::string& run() const { return run_; }    // one subject token, new with each Front
  // A front is silent after three of these. It is 5 s, a twelfth of Broker::health_minute_ns.
  int64_t heartbeat_ns() const;
  int64_t tick_ns() const;  // between two calls of Part::on_tick()
  // False if the hub's permissions block this server's messages to or from other fronts.
  bool reaches_others() const { return reaches_others_; }
  const FrontList& others() const { return others_; }
  // The revision of the bucket of bans that is in force here. A new one is sent at once. `bucket`: see Heartbeat.
  void set_revision(int64_t bucket, uint64_t revision);

  // Both are for subjects that begin with kFrontSubjects. Only other fronts get the message, and no client.
  // Not inside a delivery.
  void send(std::string_view subject, std::string_view payload);
  // Returns a number for stop_listening(); 0: the pattern is not valid, or there is no memory. Not inside a delivery.
  uint64_t listen(std::string_view pattern, Receive receive);
  void stop_listening(uint64_t number);

  // Runs `task` later in this turn or in the next one, outside of deliveries, unless the front closes.
  void later(std::function<void()> task) { api_->later(std::move(task)); }
  // Publishes the status now, and not only after the next tick.
  void report();

  // For Fronts.
  void link_up(HubLink link);
  void link_down(uint64_t link_cid);

  // Endpoint
  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;
  void on_settings(const Settings& before) override;

 private:
  void on_close() override;
  void on_timer();
  void set_line(Line line);
  void probe_line();
  LinkProbe probe_for_request();
  void send_heartbeat_soon(bool asks);
  void on_heartbeat(const Heartbeat& heartbeat);
  void notify(const std::vector<OtherFront>& changed);
  void report_settings(FrontStatus& status) const;

  Fronts& owner_;
  const bool is_hub_;
  const std::string name_, run_;
  JsApiClient* api_ = nullptr;  // lives as long as this Front
  Line line_ = Line::down;
  HubLink link_;
  uint64_t link_progress_ = 0;                         // at the last heartbeat
  std::vector<std::shared_ptr<bool>> request_probes_;  // unanswered; empty unless the link is up
  std::string hub_api_;
  std::string denied_;  // a missing permission for bans or presence
  bool reaches_others_ = true, awaits_round_trip_ = false;
  FrontList others_;
  uint64_t revision_ = 0, lag_ = 0;
  int64_t bucket_ = 0;
  uint64_t ticks_ = 0;
  bool sends_soon_ = false, asks_ = false, asks_again_ = false;
  std::map<uint64_t, std::shared_ptr<const Receive>> receivers_;  // by number
  uint64_t last_receiver_ = 0;
  std::vector<std::string> logged_;  // the troubles of the last report
  ComposeArea area_;
  MemberTimer<Front> timer_{*this, &Front::on_timer};
  std::vector<std::unique_ptr<Part>> parts_;
};

}  // namespace pipit::fronts
