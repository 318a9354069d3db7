#include "server/connected_clients.h"

#include <string>
#include <utility>

#include "protocol/errors.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/link_id.h"
#include "server/broker/reactor.h"
#include "server/broker/reactor_snapshots.h"

namespace pipit {
namespace {

ConnectionInfo info_of(ConnectionSnapshot&& seen) {
  return {.cid = seen.cid,
          .transport = transport_name(seen.way),
          .host = std::move(seen.ip),
          .port = seen.port,
          .name = std::move(seen.name),
          .user = std::move(seen.user),
          .account = std::string(seen.account),
          .start_ns = seen.start_ns,
          .last_activity_ns = seen.last_activity_ns,
          .round_trip_ns = seen.rtt_ns,
          .pending_bytes = seen.pending_bytes,
          .subscriptions = seen.subscriptions,
          .sent_messages = seen.traffic.in_msgs,
          .sent_bytes = seen.traffic.in_bytes,
          .received_messages = seen.traffic.out_msgs,
          .received_bytes = seen.traffic.out_bytes};
}

LeafnodeInfo leafnode_of(const ConnectionSnapshot& link) {
  LeafnodeInfo info;
  info.connected = true;
  info.is_spoke = (link.cid & kOfHub) != 0;
  info.account = link.account;
  info.server = link.name;
  info.host = link.ip;
  info.port = link.port;
  info.id = shown_number(link.cid);
  info.start_ns = link.start_ns;
  info.round_trip_ns = link.rtt_ns;
  info.pending_bytes = link.pending_bytes;
  info.subscriptions = link.subscriptions;
  info.sent_messages = link.traffic.out_msgs;
  info.sent_bytes = link.traffic.out_bytes;
  info.received_messages = link.traffic.in_msgs;
  info.received_bytes = link.traffic.in_bytes;
  return info;
}

}  // namespace

void list_connections(Broker& broker, std::function<void(std::vector<ConnectionInfo>)> done) {
  SnapshotRequest request;
  request.open = true;
  collect_snapshots(broker, request,
                    [done = std::move(done)](std::vector<ReactorSnapshot> reactors) {
                      std::vector<ConnectionInfo> list;
                      for (ReactorSnapshot& reactor : reactors)
                        for (ConnectionSnapshot& seen : reactor.open)
                          list.push_back(info_of(std::move(seen)));
                      done(std::move(list));
                    });
}

void list_leafnodes(Broker& broker, std::vector<LeafnodeInfo> unconnected,
                    std::function<void(std::vector<LeafnodeInfo>)> done) {
  SnapshotRequest request;
  request.links = true;
  collect_snapshots(broker, request,
                    [done = std::move(done), list = std::move(unconnected)](
                        const std::vector<ReactorSnapshot>& reactors) mutable {
                      for (const ReactorSnapshot& reactor : reactors)
                        for (const ConnectionSnapshot& link : reactor.links)
                          list.push_back(leafnode_of(link));
                      done(std::move(list));
                    });
}

void disconnect_client(Broker& broker, uint64_t cid) {
  for (Reactor* const reactor : broker.reactors)
    reactor->mailbox().post([reactor, cid] {
      if (Endpoint* const client = reactor->find_client(cid))
        client->close(proto::CloseReason::kicked);
    });
}

}  // namespace pipit
