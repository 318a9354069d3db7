// OutboundLeafLink: a link that this server has opened to a hub.
//
// Interest of the hub is not passed on to other hubs. JetStream's API, key-value buckets and object stores of the two
// sides stay separate: clients reach those of the other side only by the name of its domain.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/leafnodes.h"
#include "protocol/to_size.h"
#include "server/dial/dialer.h"
#include "server/parts/leaf/leaf_link.h"

namespace pipit {

class OutboundLeafLink final : public LeafLink {
 public:
  // Callbacks are called on the reactor of the link.
  struct Events {
    std::function<void()> on_joined;
    std::function<void(const std::string& hub)> on_connected;  // see LeafLink::on_connected()
    // Both sides know each other's interest.
    std::function<void(OutboundLeafLink& link)> on_open = {};
    // For an outbox: messages whose subjects begin so are taken despite `deny_imports`.
    std::string inbox = {};
    // The hub has refused a message, and closes the link. It takes fewer bytes than `size`.
    std::function<void(size_t size)> on_too_large;
    // The hub's size limit as earlier links have learned it from such refusals; 0: unknown.
    int64_t max_payload = 0;
    // Compression costs a round trip before the login. False: the hub has no time for that.
    bool may_compress = true;
    // Before on_gone() of a compressed link. `too_slow`: it has waited for its login in vain.
    std::function<void(bool too_slow)> on_compressed_end;
    // Other addresses of the hub: "host:port".
    std::function<void(const std::vector<std::string>& urls)> on_urls;
    // The last call. A new attempt may be made after `pause_ns`.
    std::function<void(std::string_view why, int64_t pause_ns)> on_gone;
  };

  // `stream` was made of `dialed`. `connect` is this side's CONNECT; empty: it is sent already.
  // `reactor` owns the link.
  static OutboundLeafLink& open(Reactor& reactor, LeafDirectory& directory, Account& account,
                                const LeafRemote& remote, const Dialed& dialed,
                                std::string_view connect, std::unique_ptr<net::ByteStream> stream,
                                Events events);

  OutboundLeafLink(Reactor& reactor, uint32_t slot, Accepted&& accepted, LeafDirectory& directory,
                   Account& account, LeafRemote remote, proto::LeafInfo first_info, Events events);

  // The name of the hub's JetStream; empty: it has none.
  const std::string& domain() const { return first_info_.domain; }
  bool has_jetstream() const { return first_info_.jetstream; }
  bool accepts_outbox_batches() const { return first_info_.accepts_outbox_batches; }
  // The largest size of headers and payload that the hub accepts.
  size_t max_message() const {
    const int64_t max = other_side().max_payload;
    return max > 0 ? to_size(max) : SIZE_MAX;
  }
  // Whether the hub's permissions let it send this literal subject.
  bool hears(std::string_view subject) const { return allows(imports_, subject); }
  // Whether they let this server send it.
  bool may_publish_at_hub(std::string_view subject) const { return allows(exports_, subject); }

 private:
  static bool allows(const proto::LeafSubjects& rules, std::string_view subject);
  // The hub logs this server in, so no rule of Admission applies.
  void start() override { stream_->start(this); }
  void on_info(const proto::LeafInfo& info) override;
  void on_announced() override;
  void on_connected() override { events_.on_connected(other_side().server_name); }
  void on_late() override;
  void on_error(std::string_view text) override;
  void on_loop() override;
  void on_gone(std::string_view why) override;
  void begin(std::string_view connect);
  void log_in(std::string_view connect);
  void join_hub(const proto::LeafInfo& info);
  // Notes the rules of the hub, and returns them together with those of the remote.
  LeafRules take_rules(const proto::LeafInfo& info);

  const LeafRemote remote_;
  const bool by_websocket_;
  const proto::LeafInfo first_info_;
  const Events events_;
  proto::LeafSubjects imports_, exports_;  // the rules of the hub
  std::string connect_;                    // while it waits for the first compressed INFO
  std::string error_;                      // the last one that the hub has sent
  int64_t pause_ns_ = 0;
  bool was_accepted_ = false;
};

}  // namespace pipit
