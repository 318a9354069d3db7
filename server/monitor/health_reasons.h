// The reasons why the server is not well, the most urgent one first. They are derived from figures that the server
// keeps anyway.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/leafnodes.h"
#include "server/broker/incidents.h"
#include "server/monitor/stream_samples.h"

namespace pipit {

class Listeners;
struct Broker;

struct HealthReason {
  // In the order of their urgency.
  enum class Kind : uint8_t {
    // /healthz answers with an error because of these:
    store,   // nothing can be stored: the disk is full or fails, or the files of the store are gone
    stream,  // this stream could not be opened
    front_not_ready,  // this front lacks what pages need, such as its first copy of history
    reactor_hung,     // this one also fails the liveness probe
    // Messages are refused or lost, or soon will be:
    disk_hung,
    disk_full_soon,
    storage_limit,      // all streams together hold as much as they may
    memory_limit,       // it has made the server drop or refuse something
    stream_full,        // this stream refuses messages
    damaged,            // the disk has damaged messages of this stream, or other stored data
    part_failed,        // an error keeps a part of the server from its work
    no_connections,     // no client can connect
    certificate_ended,  // clients refuse to connect
    link_lost,          // a remote of `leafnodes` has no connection
    front,              // the rooms of this front are not as those of the hub
    stopped,            // a consumer gets no more messages, because its clients do not acknowledge
    will_miss,          // the stream soon removes messages that a consumer has not delivered
    dead_letters_refused,  // failed jobs cannot leave their stream
    // Something will go wrong, or one client suffers:
    disk_full_later,        // within a day
    link_lost_with_outbox,  // as link_lost, but its messages are stored
    outbox_stalled,         // the hub does not take the messages of an outbox
    copy_stalled,           // a mirror or source fails
    unread,                 // no client reads for a consumer
    slower,                 // a consumer is slower than its stream
    gave_up,                // a consumer has given up messages
    dead_letters,           // jobs of a consumer have become dead letters
    key_stuck,              // a job holds the others of its key
    cut_off,                // a client did not read fast enough
    failed_logins,          // from one address
    certificate,            // it ends soon
    import_outdated,        // nats-server has written to its store since the import
    import_leftover,    // an earlier import has left a mirror or a source that needs the operator
    leftover_consumer,  // a mirror or a source has changed its consumer with the domain
    declared_stream,    // JetStream refuses a stream of the configuration
    reload,             // the new configuration was not taken
  };
  // What to show of it.
  enum class Show : uint8_t { nothing, stream, clients, links };

  Kind kind;
  std::string
      text;  // one sentence without figures, so it stays the same as long as the reason exists
  std::string account, stream;  // empty: it is about none
  std::string consumer = {};
  std::string what = {}, more = {},
              todo = {};  // for people: a title, the figures, what to do about it
  Show show = Show::nothing;
  int64_t since_ns = 0,
          seen_ns = 0;  // Unix time: when it began, and when it was found last; 0: not known

  bool is_trouble() const { return kind < Kind::disk_full_later; }
};
// Such as "disk_full_soon".
std::string_view kind_name(HealthReason::Kind kind);
HealthReason damaged_messages(const std::string& account, const std::string& stream,
                              uint64_t count);
// `what` is a sentence without figures, and `why` the error.
HealthReason failed_part(const std::string& what, const std::string& why);

// The reasons for which /healthz answers with an error. It reads no file and waits for no thread. [any thread]
std::vector<HealthReason> judge_health(const Broker& broker);

// What the server knows about itself at one moment.
struct HealthFigures {
  int64_t now_ns = 0;     // Unix time, as all times here
  int64_t minute_ns = 0;  // Broker::health_minute_ns
  StoreSample store;
  int64_t disk_full_in_ns = -1;  // at the pace of the last minutes; -1: it does not fill up
  uint64_t disk_growth = 0;      // bytes a second
  bool grows_by_others = false;  // most of that growth is not of streams
  uint64_t clients = 0;
  std::vector<Incidents::CutOff> cut_off;
  std::vector<Incidents::Guesser> guessers;
  Incidents::Refusal refusal;
  std::string reload_error;
  std::vector<LeafnodeInfo> unconnected;  // remotes of `leafnodes`
  std::vector<OutboxInfo> outboxes;
};
// All reasons, those of judge_health() first. [any thread]
std::vector<HealthReason> judge_health(const Broker& broker, const Listeners& listeners,
                                       const HealthFigures& figures);

}  // namespace pipit
