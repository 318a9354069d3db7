// MqttConnection: a client that speaks MQTT, as an Endpoint of its account, from CONNECT to its close.
//
// What it publishes takes the same way as messages of NATS clients (publishing.h), under the subject that its topic
// means (protocol/mqtt/topics.h). Its subscriptions are those of the endpoint; their ids are the topic filters.
//
//   mqtt_connection.cc            the connection: bytes, packets, keep-alive, close
//   mqtt_connection_login.cc      CONNECT, login, the session
//   mqtt_connection_publish.cc    what it publishes, its will
//   mqtt_connection_retained.cc   what it publishes to be retained
//   mqtt_connection_subscribe.cc  filters, retained messages
//   mqtt_connection_deliver.cc    what it is sent
//   mqtt_connection_queue.cc      the queue of its session
//   mqtt_connection_order.cc      the order between queued and live messages
#pragma once
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "protocol/jetstream/puller.h"
#include "protocol/mqtt/packets.h"
#include "protocol/mqtt/writer.h"
#include "server/ingress/socket_endpoint.h"
#include "server/mqtt/message_order.h"
#include "server/mqtt/senders.h"
#include "server/mqtt/sessions/open_session.h"
#include "server/mqtt/sessions/session.h"
#include "server/mqtt/sessions/wills.h"

namespace pipit::mqtt {

class MqttAccount;
class Service;
struct StoredPublish;

class MqttConnection final : public SocketEndpoint<MqttConnection> {
 public:
  MqttConnection(Reactor& reactor, uint32_t slot, Accepted&& accepted, Service& service);
  ~MqttConnection() override;

  // [Sessions] Another connection has the same client id.
  void yield_session();
  // [Sessions] The session that this device waited for is there.
  void collect_session();
  // [MqttAccount] Writes the session again after a deleted stream was recreated.
  void save_anew();
  // [MqttAccount] Its queue in memory is the longest, and `memory_limit` leaves no room.
  void close_as_slow(std::string_view why);
  // [OpenSession] PUBREL may be sent for these packet ids, and others may be free again.
  void on_releases(const std::vector<uint16_t>& saved);

  // Endpoint
  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;
  void flush() override;
  void on_settings(const Settings& before) override;

 private:
  enum class State : uint8_t { expects_connect, logs_in, joins, open };
  using Reason = proto::mqtt::Reason;
  using Version = proto::mqtt::Version;

  // Messages of the queue have packet ids up to this one, which follow from their sequences: a message has the same id
  // after a restart of the server, and a client that had it with QoS 2 knows it by that. Others have the ids above.
  static constexpr uint16_t kLastQueuedId = 32768;
  static uint16_t packet_id_of(uint64_t stream_seq) {
    return static_cast<uint16_t>(stream_seq % kLastQueuedId + 1);
  }

  // How a subscription gets messages with QoS 1 and 2.
  enum class Way : uint8_t {
    live,   // from their publisher
    joins,  // it is new, and the queue is being told of it
    moves,  // the same for one that had QoS 0: it gets them live with QoS 0 meanwhile
    queue,
  };
  // What was granted for a subscription, by the slot of its record.
  struct Granted {
    uint32_t id = 0;  // the subscription identifier; 0: none
    uint8_t qos = 0;
    Way way = Way::live;
    bool no_local : 1 = false, retain_as_published : 1 = false;
    bool leading_wildcard : 1 = false;  // topics that begin with '$' do not match
    bool parent : 1 = false;  // the record for "a" that a filter "a/#" has beside that for "a.>"
    bool shared : 1 = false;
  };
  // A message on its way to the client; see DueMessage.
  struct Sending {
    const proto::Message& message;
    const net::SlabRef& slab;
    uint8_t qos = 0;
    bool retain = false;
    std::span<const uint32_t> subscription_ids = {};
    uint64_t stream_seq = 0;
    uint16_t packet_id = 0;
    bool duplicate = false, is_state = false;
    bool is_imported = false;  // its subject is not in `slab`, and ends with the delivery
    Sender sender = kNoSender;
    bool is_fresh =
        false;  // the client was connected when it was published, and has not made it wait
  };
  struct Waiting {
    std::deque<DueMessage> messages;
    std::unordered_map<Sender, size_t> of_senders;  // how many of them
    size_t bytes = 0, states = 0;
  };
  struct Ordering {
    enum class Check : uint8_t { none, begins, waits };
    MessageOrder messages;
    uint64_t until_position = 0, until_seq = 0;  // of the check
    Check check = Check::none;
    bool is_asking = false, was_refused = false;  // see ask_if_drained()
    bool asks_later = false;                      // a timer will repeat the question
    uint64_t asked_at_seq = 0;                    // Kept::last_seq at the latest question
    bool has_timer = false;
  };
  // Messages that were sent live while the queue was told of a subscription. It may have them, too.
  struct Moved {
    std::unordered_multiset<uint64_t> keys;  // as content_key()
    uint64_t until_seq = UINT64_MAX;         // later ones of the queue are not among them
    bool is_open = true;                     // more may come
  };
  // What a device has whose session outlives the connection, or has done so before.
  struct Kept {
    enum class Queue : uint8_t { closed, opens, open };
    std::shared_ptr<OpenSession> open;
    std::vector<uint64_t> settled;  // messages that the queue may forget; for flush()
    std::unique_ptr<Moved> moved;
    std::unique_ptr<Ordering> order;  // null: the queue has had nothing lately
    uint64_t last_seq = 0;            // that the queue has sent on this connection
    uint64_t answered_seq = 0;        // the latest that the client has acknowledged
    int64_t answered_ns = 0;          // when the client has last acknowledged a message
    int64_t resumed_ns = 0;           // Unix time of CONNACK
    js::Puller puller;
    uint32_t generation = 0;  // of the SubRef by which it sends; 0: there is none
    Queue queue = Queue::closed;
    bool has_work = false;     // for flush()
    bool repeats = false;      // the queue has sent a message again since it was asked
    bool is_ahead = false;     // too many bytes are pending to ask for more
    bool saves_again = false;  // in a second
  };

  // Endpoint
  size_t pending_bytes() const override;

  // RemoteEndpoint
  void greet() override { admission_.await_login(); }
  void on_logged_in(bool connected) override;
  void reject(proto::CloseReason reason, std::string_view error) override;
  void apply_rights(std::shared_ptr<const PermissionSet> rights) override;

  // SocketEndpoint
  friend SocketEndpoint;
  size_t parse(std::string_view& bytes);
  size_t queued_bytes() const;
  void before_close();
  int64_t stays_open_ns() const;
  void on_hang_up();
  void watch_write();
  void on_room();
  void on_write_deadline();

  // mqtt_connection.cc
  bool fits(const proto::mqtt::Frame& frame);
  void handle(const proto::mqtt::Frame& frame, std::string_view body);
  void on_acknowledgement(proto::mqtt::Packet type, std::string_view body);
  void on_disconnect(std::string_view body);
  // Tells a client of version 5 why, and closes the connection. `what` is for the log.
  void fail(Reason why, std::string_view what,
            proto::CloseReason reason = proto::CloseReason::protocol_violation);
  void end_session();
  void take_window();
  // Updates Session::readable. True if that has changed.
  bool note_readable();
  void begin_write_deadline();
  void on_idle_timer();

  // mqtt_connection_login.cc
  void on_connect(std::string_view body);
  bool take_will(const proto::mqtt::Will& will);
  bool name_client(const proto::mqtt::ConnectPacket& packet);
  void log_in(const proto::mqtt::ConnectPacket& packet);
  void join();
  void claim_session();
  void take_session(const std::shared_ptr<Session>& former, bool is_over);
  void begin(bool resumes);
  proto::mqtt::PropertyWriter connack_properties();
  void refuse(Reason why, std::string_view what, proto::CloseReason reason);

  // mqtt_connection_retained.cc
  // True: `memory_limit` leaves no room to retain the message, and the client has been told.
  bool refuse_retained(const proto::mqtt::PublishPacket& packet, const proto::Message& message,
                       const net::SlabRef& slab);
  void keep_retained(std::string_view subject);

  // mqtt_connection_publish.cc
  void on_publish(uint8_t flags, std::string_view body);
  bool resolve_topic(proto::mqtt::PublishPacket& packet);
  // Is the topic one of the server's own?
  bool is_reserved(std::string_view topic, bool to_read = false) const;
  void publish_packet(const proto::mqtt::PublishPacket& packet);
  ReceivedPublishes& received();
  bool has_room_to_receive(const ReceivedPublish& publish);
  // Of its session, and of its messages that wait for their PUBREL.
  const std::shared_ptr<MemoryOwner>& session_owner();
  void receive(uint16_t packet_id, ReceivedPublish&& publish);
  void save_received(uint16_t packet_id);
  bool publish_unreleased();
  void on_release(uint16_t packet_id);
  void store_received(uint16_t packet_id);
  void finish_release(uint16_t packet_id, const std::string& error);
  // `shares`: as for SharedSubscriptions::Choosing.
  void publish_one(const proto::Message& message, const net::SlabRef& slab, uint8_t qos,
                   bool retain, std::vector<Share>& shares);
  // The subject of the message under way, if a mapping has changed it; else empty.
  std::string_view mapped_subject() const { return mapped_ ? *mapped_ : std::string_view(); }
  void set_mapped(std::string_view subject);
  void publish_will();
  // For a message that publish_one() has routed. Null: nothing of it is to be stored, and no PUBACK is due before its own.
  std::shared_ptr<StoredPublish> to_store(const proto::Message& message, const net::SlabRef& slab,
                                          uint8_t qos, std::vector<Share> shares);
  // The latest message with QoS 1, if its PUBACK is still due.
  std::shared_ptr<StoredPublish> unanswered() const;
  // True: it is sent now. False: it waits for PUBACK packets, and reading pauses until it is sent.
  // `has_to_follow`: false lets it pass them while they wait for room in the store.
  bool send_after_pubacks(const std::string& answer, bool has_to_follow = false);
  void answer_if_retrying(const std::shared_ptr<std::string>& answer);
  void send_held_answer(std::string& answer);
  // Returns what count_stored() takes back.
  uint32_t count_unstored(const proto::Message& message);
  void count_stored(uint32_t units, const std::string& error);
  friend class pipit::Endpoint;
  static constexpr bool kByWire = true;
  void accept_publish() override;
  void refuse_publish(const proto::Message& message, bool by_rights) override;
  void on_mapped(std::string_view from, std::string_view to) override;

  // mqtt_connection_subscribe.cc
  struct Subscribing;
  void on_subscribe(std::string_view body);
  void finish_subscribe(const Subscribing& subscribing);
  void on_unsubscribe(std::string_view body);
  void end_moves(Subscribing& subscribing, const std::string& error);
  void bound_moved();
  Reason add_filter(const proto::mqtt::RequestedFilter& requested, uint32_t id, Way way);
  bool has_room_for(const proto::mqtt::RequestedFilter& requested);
  Way way_of(const proto::mqtt::RequestedFilter& requested);
  void note_change(std::string_view filter, FilterChanges& changes) const;
  void remember_filter(std::string_view filter, Way before);
  Reason listen_to(std::string_view pattern, std::string_view queue, const std::string& sid,
                   const Granted& granted);
  bool remove_filter(std::string_view filter);
  // True: the session has changed.
  bool leave_denied_groups();
  void send_retained(std::string_view filter, const Granted& granted);
  void look_for_overlaps(std::string_view pattern);

  // mqtt_connection_deliver.cc
  bool is_for(const Granted& granted, std::string_view subject, bool is_own) const {
    return !(granted.no_local && is_own) && !(granted.leading_wildcard && subject.front() == '$');
  }
  // Calls `visit` for its subscriptions that match `subject`, and perhaps for others.
  template <class Visit>
  void for_candidates(std::string_view subject, const Visit& visit) {
    constexpr size_t kScanned = 256;  // the trie also finds the subscriptions of all other clients
    if (subscriptions_.size() <= kScanned) return subscriptions_.for_each(visit);
    for (SubscriptionRecord* const sub : look_up(subject)) visit(*sub);
  }
  std::vector<SubscriptionRecord*> look_up(std::string_view subject);
  Sender sender_of(const proto::Message& message, uint64_t origin_cid);
  // Sends it now, or keeps it until the client has acknowledged enough others.
  void send_or_wait(const Sending& sending);
  void keep(DueMessage due);
  bool may_send(uint8_t qos, uint64_t stream_seq) const;
  void transmit(const Sending& sending);
  // False: nothing was written, because the message has expired or is too large for the client.
  bool write_publish(const Sending& sending, uint16_t packet_id);
  void send_waiting();
  bool may_send_waiting() const;
  uint16_t next_packet_id();
  static DueMessage due_of(const Sending& sending, HeldMessage held);
  static DueMessage copy_to_keep(const Sending& sending);
  static Sending sending_of(const DueMessage& due);

  // mqtt_connection_queue.cc
  Session& session() const { return kept_->open->session(); }
  JsApiClient& api();
  std::function<void()> on_me(std::function<void(MqttConnection&)> then);
  void resume();
  void send_inherited(const DueMessage& due);
  bool may_inherit(std::string_view subject) const;
  // Saves the session, opens its queue, and calls `then` unless the device has closed. `then` may be null.
  // `changes`: all that has changed since the last save; null: that is not known.
  void save_session(std::function<void(MqttConnection&, const std::string& queue_error)> then,
                    const FilterChanges* changes = nullptr);
  void save_later();
  void open_queue();
  void rewind_queue(const QueueState* queue);
  void close_queue();
  std::string inbox() const;
  size_t bytes_ahead() const;
  void ask_for_more();
  void tend_soon();
  Delivered deliver_stored(const proto::Message& message, const net::SlabRef& slab);
  void take_from_memory(size_t count, size_t bytes);
  void take_queued(const proto::Message& message, const net::SlabRef& slab, uint64_t seq,
                   int64_t stored_ns, bool duplicate);
  void send_queued(Sending sending, bool shared);
  void release_unsent(uint64_t seq);
  bool match_queued(Sending& sending, bool shared, std::vector<uint32_t>& ids);
  bool was_sent_live(const Sending& sending);
  void settle(uint64_t seq);
  void tend_queue();
  void note_answer(const InflightMessage& flight);
  void on_received(uint16_t packet_id);
  void end_flight(uint16_t packet_id);
  void leave_session();

  // mqtt_connection_order.cc
  MessageOrder& order();
  // As send_or_wait(), for a message that is not from the queue and must not overtake those.
  void send_or_keep(const Sending& sending);
  void send_released(const MessageOrder::Released& released);
  void tend_order();
  void begin_check();
  void ask_if_drained();
  void end_check();

  static constexpr uint8_t kRefusalsLogged = 16;

  Service& service_;
  MqttAccount* realm_ = nullptr;  // null: not logged in
  MemberTimer<MqttConnection> idle_timer_;

  std::vector<Granted> granted_;
  std::unique_ptr<Kept> kept_;            // null: its session began and ends with the connection
  std::vector<InflightMessage> flights_;  // the oldest first
  std::unique_ptr<Waiting> waiting_;      // null: nothing waits
  std::shared_ptr<MemoryOwner> session_owner_;  // null: not needed yet
  std::unique_ptr<WillMessage> will_;
  std::unique_ptr<ReceivedPublishes> received_;  // if there is no `kept_`
  // Packet ids of the messages with QoS 2 of this connection that are not published yet, the oldest first. May be null.
  std::unique_ptr<std::vector<uint16_t>> unreleased_;
  std::unique_ptr<std::map<uint16_t, std::string>> aliases_;
  net::SlabRef last_slab_;  // of the message that overlapping filters have matched last
  const char* last_body_ = nullptr;
  std::unique_ptr<std::string> mapped_;  // see mapped_subject(); null: no mapping has ever applied
  const Sending* publishing_ = nullptr;  // the message under way
  std::weak_ptr<StoredPublish> last_stored_;  // with QoS 1, while any waits for the disk
  Sender sender_ = kNoSender;                 // until its first message
  uint32_t unstored_ = 0;                     // what waits for the disk
  uint32_t receive_room_ = 0;                 // at least so many bytes may be added to received()
  uint32_t unsent_ = 0;                       // bytes in the kernel when the write deadline began
  uint32_t session_expiry_s_ = 0;
  uint32_t max_packet_ = 0;                // that the client takes; 0: any
  uint16_t receive_maximum_ = UINT16_MAX;  // as the client has said
  uint16_t window_ = 1;                    // messages with QoS 1 and 2 that may be unacknowledged
  uint16_t keep_alive_s_ = 0;
  uint16_t last_packet_id_ = kLastQueuedId;
  State state_ = State::expects_connect;
  Version version_ = Version::v311;
  uint8_t refusals_ = 0;  // that are in the log
  bool clean_start_ : 1 = true;
  bool holds_session_ : 1 = false;    // as Sessions knows it, or waits for it
  bool is_named_here_ : 1 = false;    // its client id is the server's choice
  bool is_bridge_ : 1 = false;        // see ConnectPacket
  bool has_spoken_ : 1 = false;       // it has sent a byte
  bool overlaps_ : 1 = false;         // two filters may match one message
  bool sends_will_ : 1 = false;       // it closes, and the will is due
  bool awaits_end_ : 1 = false;       // it has left, and closes the connection itself
  bool awaits_received_ : 1 = false;  // reading pauses for publish_unreleased()
  bool publishes_will_ : 1 = false;   // the message under way is its will
  bool refused_ : 1 = false;          // the message under way
  bool is_retained_ : 1 = false;      // the message under way has changed Retained
};

}  // namespace pipit::mqtt
