#include "jetstream/stream/republish.h"

#include "jetstream/config/consumer_config_check.h"
#include "jetstream/formats/copy_headers.h"
#include "jetstream/formats/message_ttl.h"
#include "jetstream/formats/publish_headers.h"
#include "jetstream/stream/ingest.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/rfc3339.h"
#include "protocol/subject_bytes.h"

namespace pipit::js {

std::string republish_headers(std::string_view stream, std::string_view subject,
                              std::string_view headers, size_t payload_size, bool headers_only,
                              const StoredPlace& place) {
  std::string block(headers);
  drop_conditions(block);
  const auto add = [&block](std::string_view name, std::string_view value) {
    proto::append_header(block, name, value);
  };
  add("Nats-Stream", stream);
  add("Nats-Subject", subject);
  add("Nats-Sequence", std::to_string(place.seq));
  add("Nats-Time-Stamp", proto::format_unix_ns(place.ts_ns));
  add("Nats-Last-Sequence", std::to_string(place.last_seq));
  if (headers_only) add("Nats-Msg-Size", std::to_string(payload_size));
  return block;
}

std::string accepted_headers(const StreamConfig& config, std::string_view headers) {
  std::string block(headers);
  // These describe the message's place in the first stream.
  proto::remove_header(block, "Nats-Stream-Source");
  proto::remove_headers_beginning(block, "Nats-Schedule");
  proto::remove_headers_beginning(block, "Pipit-Schedule-");
  if (!config.allow_msg_counter) proto::remove_header(block, "Nats-Incr");
  // An outbox keeps the next two for the hub's stream.
  if (config.metadata.contains(kOutboxKey)) return block;
  if (!config.allow_rollup || config.deny_purge) proto::remove_header(block, "Nats-Rollup");
  if (!config.allow_msg_ttl) proto::remove_header(block, "Nats-TTL");
  return block;
}

int64_t expiry_of_republished(std::string_view headers) {
  const auto ttl_ns = parse_message_ttl(PublishHeaders(headers)[PublishHeader::ttl]);
  if (ttl_ns.value_or(0) == 0) return 0;
  std::string fault;
  const auto stored =
      proto::parse_rfc3339(proto::header_value(headers, "Nats-Time-Stamp").value_or(""), fault);
  return stored && stored->seconds > 0 ? expires_at(stored->unix_ns(), *ttl_ns) : 0;
}

void Republisher::make_copy(const StreamSetup& setup, const Publish& publish,
                            const StoredPlace& place, Copy& copy) {
  if (!setup.republish || place.seq == 0) return;
  if (!setup.republish->apply(publish.subject, copy.subject, random_)) return;
  // There it would be a request, with more rights than whoever has published.
  if (is_reserved_destination(copy.subject)) return;
  const bool headers_only = setup.config.republish->headers_only;
  copy.headers = republish_headers(setup.name(), publish.subject, publish.headers,
                                   publish.payload.size(), headers_only, place);
  // A dead letter or a delete marker has the subject of a stored message.
  if (proto::has_carriage_return(publish.subject)) [[unlikely]] {
    copy.subject = proto::with_escaped_returns(copy.subject);
    copy.headers = proto::with_escaped_returns(copy.headers);
  }
  copy.texts.subject = copy.subject;
  copy.texts.headers = copy.headers;
  if (!headers_only) copy.texts.payload = publish.payload;
}

}  // namespace pipit::js
