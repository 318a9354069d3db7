// This part of LeafLink writes messages and lines, and sends them to the other side.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <utility>

#include "protocol/api_subjects.h"
#include "protocol/errors.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/jetstream/ack_subject.h"
#include "protocol/jetstream/dead_letter.h"
#include "protocol/jetstream/expected_id.h"
#include "protocol/jetstream/outbox_batch.h"
#include "protocol/leaf/leaf_writer.h"
#include "protocol/limits.h"
#include "protocol/message_ids.h"
#include "protocol/mqtt/message_id.h"
#include "protocol/permit.h"
#include "protocol/quote.h"
#include "protocol/sender_headers.h"
#include "protocol/to_size.h"
#include "protocol/writer.h"
#include "server/broker/backpressure/slow_consumer.h"
#include "server/broker/broker.h"
#include "server/broker/front_subjects.h"
#include "server/broker/interfaces/stream_lookup.h"
#include "server/broker/link_id.h"
#include "server/broker/mqtt_subjects.h"
#include "server/broker/reactor.h"
#include "server/broker/retained_source.h"
#include "server/parts/leaf/leaf_link.h"
#include "server/parts/leaf/link_confinement.h"
#include "server/parts/leaf/local_traffic.h"
#include "server/parts/leaf/mqtt_channel.h"

namespace pipit {
namespace {

// Bytes pending after which a link is flushed within a turn.
constexpr size_t kLeafEarlyFlush = 64 * 1024;

bool lies_in(const net::SlabRef& slab, std::string_view text) {
  return reinterpret_cast<uintptr_t>(text.data()) - reinterpret_cast<uintptr_t>(slab.bytes()) <
         slab.capacity();
}

// A copy of an MQTT message is not for subscribers of ">". The writes of this server to its own streams have the same
// subjects, but ask for an acknowledgement. They are repeated after an error, and their ids are unique only here.
bool is_wanted_copy(const SubscriptionRecord& sub, const proto::Message& message,
                    uint64_t origin_cid) {
  return sub.subject().starts_with(kMqttSubjects) &&
         ((origin_cid & kStoresOwnMessages) == 0 || message.reply.empty());
}

// True for a schedule that depends on its user's permission. False when it is delivered to a reader of its stream.
bool is_checked_schedule(const proto::Message& message) {
  const auto permit = proto::Permit::of(message.headers(), proto::kSchedulePermitHeader);
  return permit && permit->has_right() && !message.reply.starts_with(js::kAckPrefix) &&
         !message.subject.starts_with("_INBOX");
}

// False for the copies of a stored message, whose conditions a stream has already checked.
bool awaits_publish_ack(const proto::Message& message) {
  return !message.reply.empty() && !message.reply.starts_with(js::kAckPrefix);
}

// True if an edge's outbox has sent the message, and a reply would release it there. A service import moves the marked reply
// subject into a header.
bool is_from_outbox(const proto::Message& message, uint64_t origin_cid) {
  if (message.reply.empty() || (origin_cid & (kOfLink | kOfHub)) != kOfLink) return false;
  if (js::is_batch_query(message.reply) || js::is_outbox_batch(message.reply)) return true;
  return message.header_size != 0 && message.reply.starts_with(ReplyMap::kPrefix) &&
         proto::header_value(message.headers(), "Nats-Request-Info")
             .value_or("")
             .contains(js::kBatchQuery);
}

// Whether this server could store the message, in this account or through a service import. It depends on the settings alone,
// because the account's JetStream may still be opening.
[[gnu::cold]] bool may_get_stream(const Broker& broker, const Account& account,
                                  const proto::Message& message) {
  const JetStreamOptions& jetstream = broker.options.jetstream;
  if (!jetstream.enabled) return false;
  if (account.name == Accounts::kGlobal || account.name == jetstream.account ||
      message.reply.starts_with(ReplyMap::kPrefix))
    return true;
  const auto own = broker.accounts.options(account.name);
  return own != nullptr && (own->jetstream.enabled || !own->service_imports.empty());
}

// Removes the id of a QoS 2 message, and the dead letter's headers from a replayed job. What a server has added must not make
// a message too large for the link.
[[gnu::cold]] std::string headers_as_published(std::string_view reply, std::string_view block) {
  std::string headers(block);
  proto::remove_header(headers, proto::mqtt::kIdHeader);
  const auto ack = js::parse_ack_subject(reply.substr(0, reply.find('@')));
  if (ack && ack->is_replay) proto::remove_headers_beginning(headers, js::letter::kPrefix);
  return headers;
}

[[gnu::cold]] std::string without_retained_stamp(std::string_view block) {
  std::string headers(block);
  proto::remove_header(headers, kRetainedVersion);
  proto::remove_header(headers, kRetainedSourceLink);
  return headers;
}

}  // namespace

Delivered LeafLink::deliver(const router::SubRef& ref, const proto::Message& message,
                            const net::SlabRef& slab, uint64_t origin_cid) {
  if (!passes_on(origin_cid, cid_)) return Delivered::no;
  const SubscriptionRecord* const sub = wanted(ref, message.subject, origin_cid);
  const std::string_view to = message.routed_subject();
  if (sub == nullptr || !joined_ || !rules_->sends(to, *sub, reactor_.verdicts()))
    return Delivered::no;
  if (to.starts_with('_') && hides_reply(publisher_rights(), to, *sub, reactor_.delivery()))
    return Delivered::no;
  if (peer_.accepts_responses && sub->subject() != to && !to.starts_with(ReplyMap::kPrefix) &&
      !reactor_.verdicts().allowed(*forwards_, to)) [[unlikely]]
    return Delivered::no;
  // A user has configured the import, which may have renamed an advisory.
  const bool is_imported = ref.import != 0 && ref.import < router::kByLink;
  if (is_local_message(message, is_imported && !to.starts_with("$JS.") ? 0 : origin_cid))
    return Delivered::no;
  const bool is_special = to.starts_with('$') || (message.header_size != 0 && !peer_.knows_senders);
  if (is_special && !may_send_special(*sub, to, message, origin_cid)) return Delivered::no;
  size_t size = message.header_size + message.body().size();
  std::optional<std::string> scoped;
  if (account_->has_fronts()) [[unlikely]] {
    if (!may_send_among_fronts(to, message, origin_cid)) return Delivered::no;
    if (message.header_size != 0 && is_of_fronts() && leads_to_hub())
      scoped = proto::with_scoped_ids(message.headers());
    if (scoped && scoped->empty())
      return drop_message(message.subject, size, "its headers exceed 1 MiB with scoped ids");
    if (scoped) size = scoped->size() + message.body().size();
  }
  // A visitor's own server rejects this header, but it cannot foresee a further link, a republish or a consumer.
  if (is_special && peer_.is_clustered && js::has_expected_id_of_visitor(message.headers()))
      [[unlikely]] {
    if (awaits_publish_ack(message))
      return drop_message(
          message.subject, size,
          "a visitor's Nats-Expected-Last-Msg-Id could stop a stream of the cluster");
    scoped = without_expected_id(scoped ? std::string_view(*scoped) : message.headers());
    size = scoped->size() + message.body().size();
  }
  if (is_special && mqtt_channel_ == nullptr && message.header_size != 0 &&
      to.starts_with(kMqttRetained)) [[unlikely]] {
    scoped = without_retained_stamp(scoped ? std::string_view(*scoped) : message.headers());
    size = scoped->size() + message.body().size();
  }
  if (peer_.max_payload > 0 && size > to_size(peer_.max_payload) &&
      is_too_large(message.headers(), size)) [[unlikely]] {
    scoped =
        headers_as_published(message.reply, scoped ? std::string_view(*scoped) : message.headers());
    size = scoped->size() + message.body().size();
    if (is_too_large(*scoped, size))
      return drop_message(
          message.subject, size,
          '"' + peer_.server_name + "\" has a max_payload of " + std::to_string(peer_.max_payload));
  }
  Delivered result = Delivered::yes;
  const bool is_first = !is_gathered(message, slab);
  // The line of a consumer's delivery has both subjects.
  const size_t names = message.subject.size() + message.reply.size() + message.to.size() +
                       sub->queue().size() + (is_first ? 0 : gathered_.groups.size());
  if (names > proto::kMaxLeafNames) [[unlikely]]
    return drop_message(message.subject, size, "its protocol line would exceed 64 KiB");
  if (is_first) {
    write_gathered();
    if (outbound_.pending() + size > throttle_.consumer_limit()) [[unlikely]] {
      result = check_backlog(message, size, origin_cid);
      if (result == Delivered::no) return result;
    }
    if (responses_ != nullptr && !message.reply.empty() && !rules_->takes(message.reply))
        [[unlikely]]
      send_line(responses_->expect(message.reply, reactor_.now_ns()));
    gather(message, slab);
    // Another edge that stores the subject must not answer in place of this hub's stream, which may not exist yet.
    if (is_from_outbox(message, origin_cid) && !message.is_mapped && !leads_to_hub() &&
        may_get_stream(broker_, *account_, message)) [[unlikely]]
      gathered_.message.reply = {};
    if (message.header_size != 0 && mqtt_channel_ != nullptr &&
        mqtt_channel_->is_queued(*this, message, origin_cid))
      gathered_.groups = proto::kQueuedGroup;
    if (scoped) [[unlikely]]
      gathered_.headers = scoped->empty() ? std::string(proto::kHeaderBegin) : std::move(*scoped);
  }
  if (const std::string_view queue = sub->queue(); !queue.empty()) {
    if (!gathered_.groups.empty()) gathered_.groups += ' ';
    gathered_.groups += queue;
  }
  return result;
}

bool LeafLink::may_send_special(const SubscriptionRecord& sub, std::string_view to,
                                const proto::Message& message, uint64_t origin_cid) {
  if (proto::is_barred_from_api(message)) return false;
  if (to.starts_with(kMqttSubjects)) return is_wanted_copy(sub, message, origin_cid);
  // Clients cannot name a domain in these subjects, so a put would also replace the objects of other servers.
  if (to.starts_with("$O.") && broker_.stream_lookup != nullptr &&
      broker_.stream_lookup->has_object_store(broker_, *account_, to))
    return false;
  if (message.header_size == 0 || peer_.knows_senders) return true;
  const bool is_bounded = to.starts_with("$JS.")
                              ? proto::BoundedUser::of(message.headers()).has_value()
                              : is_checked_schedule(message);
  if (!is_bounded) return true;
  if (violations_ < kRefusalsSaid) {
    ++violations_;
    say(LogLevel::warning,
        "a request on " + std::string(to) +
            " is not sent: its user has a `reply` list, which the JetStream of \"" +
            peer_.server_name + "\" would not obey");
  }
  return false;
}

// On a hub, JetStream answers the requests of fronts, and its consumers deliver the bucket to them.
bool LeafLink::may_send_among_fronts(std::string_view to, const proto::Message& message,
                                     uint64_t origin_cid) const {
  if (to.starts_with(kFrontSubjects) && !is_of_fronts()) return false;
  if ((origin_cid & kOfFronts) != 0) return true;
  if (to.starts_with(kFrontInboxes)) return !leads_to_hub();
  return !is_for_fronts_only(to) && !leads_to_fronts_only(message);
}

bool LeafLink::is_too_large(std::string_view headers, size_t size) const {
  return peer_.max_payload > 0 &&
         proto::exceeds_limit(peer_.knows_senders ? headers : "", size, peer_.max_payload);
}

Delivered LeafLink::drop_message(std::string_view subject, size_t size, const std::string& why) {
  stats_.count_dropped(1, reactor_.now_ns());
  if (stats_.dropped() <= kRefusalsSaid)
    say(LogLevel::warning, "a message of " + std::to_string(size) + " bytes on " +
                               proto::abridged(subject) + " is not sent: " + why);
  return Delivered::no;
}

// True for a further subscription that the same message matches.
bool LeafLink::is_gathered(const proto::Message& message, const net::SlabRef& slab) const {
  const proto::Message& kept = gathered_.message;
  return gathered_.is_waiting && kept.payload.data() == message.payload.data() &&
         gathered_.slab.get() == slab.get() && kept.payload.size() == message.payload.size() &&
         kept.to == message.routed_subject();
}

// The copies of an MQTT message do not count beside their original.
MessageCount LeafLink::count_of(const proto::Message& message) {
  if (message.header_size == 0) return {1, 0};
  if (message.to.starts_with(kMqttSubjects)) return {};
  const auto qos = proto::header_value(message.headers(), kMqttQosHeader);
  return {1, qos == "1" || qos == "2" ? 1U : 0U};
}

void LeafLink::gather(const proto::Message& message, const net::SlabRef& slab) {
  proto::Message& kept = gathered_.message;
  if (gathered_.slab.get() != slab.get()) gathered_.slab = slab.share();
  gathered_.is_waiting = true;
  kept = message;
  // Only this server's stream may confirm the batch. Without a domain, the stream list may have come from a further hub.
  if (js::is_outbox_batch(message.reply, js::kListedOutboxBatch)) [[unlikely]] {
    const JetStreamOptions& own = broker_.options.jetstream;
    if (!leads_to_hub() || (own.enabled && !own.domain.empty())) kept.reply = {};
  }
  if (message.to.empty()) kept.to = message.subject;
  if (!message.to.empty() || !lies_in(slab, message.subject) ||
      (!message.reply.empty() && !lies_in(slab, message.reply)))
    copy_names();
  if (message.reply.starts_with(ReplyMap::kPrefix)) [[unlikely]]
    announce_answers(message.reply);
  reactor_.mark_dirty(*this);
}

void LeafLink::copy_names() {
  proto::Message& kept = gathered_.message;
  gathered_.reply.assign(kept.reply);
  if (kept.to != kept.subject) gathered_.reply.append("@").append(kept.subject);
  kept.reply = gathered_.reply;
  kept.subject = gathered_.subject.assign(kept.subject);
  kept.to = gathered_.to.assign(kept.to);
}

void LeafLink::write_gathered() {
  if (!std::exchange(gathered_.is_waiting, false)) return;
  const net::SlabRef& slab = gathered_.slab;
  const proto::Message& m = gathered_.message;
  if (!gathered_.headers.empty()) [[unlikely]] {
    if (gathered_.headers == proto::kHeaderBegin) gathered_.headers.clear();  // none are left
    const size_t before = outbound_.pending();
    write_copy({m.to, m.reply, std::exchange(gathered_.headers, {}), m.body()},
               std::exchange(gathered_.groups, {}));
    outbound_.count(count_of(m), outbound_.pending() - before);
    if (outbound_.pending() >= kLeafEarlyFlush && !blocked_) flush_written();
    return;
  }
  const bool with_headers = m.header_size > 0 && peer_.headers;
  const bool apart = with_headers && m.block_apart != nullptr;
  const std::string_view payload = with_headers && !apart ? m.payload : m.body();
  const size_t size = payload.size() + (apart ? m.header_size : 0);
  char digits[20];
  std::string_view size_text = m.size_text;
  if (m.header_size > 0 && !with_headers)
    size_text = {digits, static_cast<size_t>(proto::write_uint(digits, size) - digits)};
  const std::string_view header_size_text = with_headers ? m.header_size_text : std::string_view();
  const std::string& groups = gathered_.groups;
  const size_t line = proto::leaf_message_size(m.to, m.reply, groups, header_size_text, size_text);
  ChunkPool& chunks = reactor_.chunks();
  Outbound& out_to = outbound_.next();
  const bool copy = out_to.better_copied(slab, size);
  char* const begin = out_to.room(line + (copy ? size + 2 : 0), chunks);
  char* out = proto::write_leaf_message(begin, m.to, m.reply, groups, header_size_text, size_text);
  if (copy) {
    const auto put = [&out](std::string_view text) {
      if (!text.empty()) std::memcpy(out, text.data(), text.size());
      out += text.size();
    };
    if (apart) put(m.headers());
    put(payload);
    put(proto::kCrlf);
    out_to.commit(static_cast<size_t>(out - begin));
  } else {
    out_to.commit(static_cast<size_t>(out - begin));
    if (apart) out_to.slice(slab, m.headers(), chunks);
    out_to.slice(slab, payload, chunks);
    out_to.append(proto::kCrlf, chunks);
  }
  gathered_.groups.clear();
  outbound_.count(count_of(m), line + size + proto::kCrlf.size());
  largest_sent_ = std::max(largest_sent_, size);
  stats_.count_out(size);
  if (outbound_.pending() >= kLeafEarlyFlush && !blocked_) flush_written();
}

void LeafLink::send_line(std::string_view text) {
  if (closing_ || text.empty() || send_before_tls(text)) return;
  write_gathered();
  outbound_.next().append(text, reactor_.chunks());
  reactor_.mark_dirty(*this);
}

void LeafLink::send_error(std::string_view text) {
  std::string line(proto::err_size(text), '\0');
  line.resize(static_cast<size_t>(proto::write_err(line.data(), text) - line.data()));
  send_line(line);
  say(LogLevel::error, text);
}

void LeafLink::fail(std::string_view text, proto::CloseReason reason) {
  if (closing_) return;
  send_error(text);
  why_ = text;
  close(reason);
}

void LeafLink::flush() {
  if (finished_) return;
  write_gathered();
  gathered_.slab.reset();
  flush_written();
  resume_if_room();
}

void LeafLink::flush_written() {
  if (finished_ || outbound_.empty()) return;
  has_written_ = true;
  if (!outbound_.marked()) {
    blocked_ns_ = reactor_.now_ns();
    is_overdue_ = false;
  }
  const size_t before = outbound_.pending();
  write_pending();
  const size_t left = outbound_.pending();
  throttle_.on_sent(before - std::min(before, left), left);
}

// The peer must accept some bytes before the deadline. A whole message may take minutes on a slow
// link.
WriteRule LeafLink::write_rule() const {
  using Needs = WriteRule::Needs;
  const Options& options = reactor_.settings().options;
  const LeafnodeOptions& own = options.leafnodes;
  return {own.write_timeout == WriteTimeout::close ? Needs::all_bytes : Needs::some_bytes,
          own.write_deadline_ns > 0 ? own.write_deadline_ns : options.write_deadline_ns};
}

void LeafLink::on_room() {
  const size_t before = outbound_.pending();
  flush();
  silent_pings_ = 0;
  count_bulk(before - std::min(before, outbound_.pending()));
}

void LeafLink::count_bulk(size_t bytes) {
  if (joined_ && bytes > 0) account_->bulk_bytes.fetch_add(bytes, std::memory_order_relaxed);
}

void LeafLink::on_write_deadline() {
  // Under `write_timeout: close`, a link that reads has two deadlines for the burst that filled its socket.
  check_progress();
  if (!is_overdue_ && has_read_backlog() && write_rule().needs == WriteRule::Needs::all_bytes) {
    is_overdue_ = true;
    return watch_write(false);
  }
  why_ = proto::reason_text(proto::CloseReason::slow_consumer_deadline);
  close_slow_consumer(*this, proto::CloseReason::slow_consumer_deadline);
}

}  // namespace pipit
