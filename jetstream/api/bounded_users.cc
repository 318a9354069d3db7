#include "jetstream/api/bounded_users.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/config/job_keys.h"
#include "protocol/go_duration.h"
#include "protocol/permit.h"
#include "protocol/quote.h"
#include "protocol/sender_headers.h"
#include "protocol/subject_bytes.h"
#include "protocol/subject_transform.h"

namespace pipit::js {
namespace {

// The official clients ask for five minutes, so a page that is reloaded often would use up the consumers of its user.
constexpr int64_t kLongestUnusedNs = 30 * proto::kSecondNs;
// An unused consumer lives on while a message waits for its acknowledgement.
constexpr int64_t kLongestAckWaitNs = 3600 * proto::kSecondNs;

ApiError not_permitted(std::string_view what) {
  ApiError error = api_error(JsErr::bad_request);
  error.code = 403;
  error.description = "permissions violation: " + std::string(what);
  return error;
}

// Deletes one of the push consumers that the official clients leave behind after listing keys or
// reading an object. Returns false if there is none.
bool remove_abandoned(std::string_view owner, const Catalogue& catalogue, ConsumerApi& consumers) {
  for (const auto& [name, stream] : catalogue.by_name()) {
    if (stream->consumers->count_of_owner(owner) == 0) continue;
    for (const ConsumerRef& each : stream->consumers->all()) {
      ConsumerState state;
      if (!each->rules().is_push() || each->owner() != owner ||
          !consumers.look(stream, each, state))
        continue;
      // One that has delivered nothing may still wait for its subscriber.
      if (state.report.delivered.consumer > 0 && !state.report.push_bound &&
          state.report.ack_pending == 0) {
        // Like an expiry, this deletion is confirmed to nobody, so nobody waits for its commit.
        ConsumerChange change(stream, each);
        return !consumers.remove(change, false);
      }
    }
  }
  return false;
}

std::optional<ApiError> make_room_for_consumer(const proto::BoundedUser& user,
                                               const Catalogue& catalogue, ConsumerApi& consumers) {
  if (user.max_consumers < 0) return std::nullopt;
  uint64_t count = 0;
  for (const auto& [name, stream] : catalogue.by_name())
    count += stream->consumers->count_of_owner(user.identity);
  if (count < static_cast<uint64_t>(user.max_consumers)) return std::nullopt;
  if (count == static_cast<uint64_t>(user.max_consumers) &&
      remove_abandoned(user.identity, catalogue, consumers))
    return std::nullopt;
  ApiError error = api_error(JsErr::maximum_consumers_limit);
  error.description += ": the max_consumers of this user is " + std::to_string(user.max_consumers);
  return error;
}

void keep_permit(std::string_view headers, std::string_view server_id, ConsumerConfig& config) {
  config.metadata.erase(std::string(kPermitKey));
  auto permit = proto::Permit::of(headers);
  if (!permit) return;
  if (permit->server == server_id) permit->server = {};  // a restart changes the id
  permit->destination = config.deliver_subject;
  config.metadata.emplace(kPermitKey, permit->text());
}

// True if the stream `name` is a bucket or an object store, and `subject` is one of its own.
bool is_of_bucket(std::string_view name, std::string_view subject) {
  for (const auto& [kind, prefix] : {std::pair<std::string_view, std::string>("KV_", "$KV."),
                                     std::pair<std::string_view, std::string>("OBJ_", "$O.")})
    if (name.starts_with(kind))
      return subject.starts_with(prefix + std::string(name.substr(kind.size())) + ".");
  return false;
}

}  // namespace

std::optional<ApiError> bound_consumer(std::string_view headers, std::string_view server_id,
                                       const Catalogue& catalogue, ConsumerApi& consumers,
                                       const StreamSetup& stream, ConsumerConfig& config) {
  const std::optional<proto::BoundedUser> user = proto::BoundedUser::of(headers);
  const ConsumerRef old = stream.consumers->find(config.name);
  if (!user) {
    // An update by another user keeps the owner's permit, unless it removes the owner.
    const auto kept = proto::Permit::parse(old != nullptr ? old->permit() : std::string_view());
    if (kept && kept->has_right() && config.metadata.contains(std::string(kOwnerKey)))
      config.metadata.insert_or_assign(std::string(kPermitKey), kept->text());
    else  // others may share a pull consumer, so there each request brings its own rate
      keep_permit(config.is_push() ? headers : std::string_view(), server_id, config);
    return std::nullopt;
  }
  if (user->identity.empty())
    return not_permitted("a user without an identity may not create consumers");
  if (config.is_durable() || !config.is_counted())
    return not_permitted("this user may create only ephemeral consumers");
  // The name becomes a part of the subjects of advisories and acknowledgements.
  if (!proto::is_portable_reply(config.name))
    return not_permitted(
        "consumer names of this user must not contain control characters or spaces");
  const auto is_too_long = [](int64_t wait_ns) { return wait_ns > kLongestAckWaitNs; };
  if (is_too_long(config.ack_wait_ns) || std::ranges::any_of(config.backoff_ns, is_too_long))
    return not_permitted("ack_wait and backoff of this user are limited to one hour");
  if (std::ranges::any_of(nak_delays_of(config), is_too_long))
    return not_permitted("pipit.nak_delays of this user are limited to one hour");
  if (config.is_push())
    if (auto fault = check_destination(headers, config.deliver_subject)) return fault;
  if (auto fault = old != nullptr ? check_owner(headers, *old)
                                  : make_room_for_consumer(*user, catalogue, consumers))
    return fault;
  config.metadata.insert_or_assign(std::string(kOwnerKey), std::string(user->identity));
  keep_permit(headers, server_id, config);
  // 0 would take the limit of the stream.
  const int64_t wanted_ns = config.inactive_threshold_ns != 0
                                ? config.inactive_threshold_ns
                                : stream.config.consumer_limits.inactive_threshold_ns;
  config.inactive_threshold_ns = std::min(wanted_ns, kLongestUnusedNs);
  return std::nullopt;
}

std::optional<ApiError> check_owner(std::string_view headers, const ConsumerSetup& consumer) {
  if (consumer.may_be_used_by(headers)) return std::nullopt;
  return not_permitted("the consumer belongs to another user");
}

std::optional<ApiError> check_destination(std::string_view headers, std::string_view subject) {
  const std::optional<proto::BoundedUser> user = proto::BoundedUser::of(headers);
  if (!user || user->may_send_to(subject)) return std::nullopt;
  return not_permitted(proto::quoted(subject) + " is not one of this user's reply subjects");
}

std::optional<ApiError> check_destinations(std::string_view headers, const StreamConfig& config) {
  const std::optional<proto::BoundedUser> user = proto::BoundedUser::of(headers);
  if (!user) return std::nullopt;
  if (config.mirror || !config.sources.empty())
    return not_permitted("a stream of this user may not have a mirror or sources");
  // Its consumers would deliver messages under subjects that the user has made up.
  if (config.subject_transform)
    return not_permitted("a stream of this user may not have a subject_transform");
  // A stream without subjects gets its name as one.
  for (const std::string& subject :
       config.subjects.empty() ? std::vector{config.name} : config.subjects)
    if (!is_of_bucket(config.name, subject) && !user->may_read(subject))
      return not_permitted("a stream of this user may not store " + proto::quoted(subject) +
                           ": allow the user to subscribe to it");
  if (config.metadata.contains(kDeadLettersKey))
    return not_permitted("this user may not set pipit.dead_letters_of");
  if (config.metadata.contains(kMqttDeliverKey))
    return not_permitted("this user may not set pipit.mqtt_deliver");
  if (!config.republish) return std::nullopt;
  const std::string& destination = config.republish->destination;
  if (auto fault = check_destination(headers, destination)) return fault;
  return check_destination(headers, proto::pattern_of_results(destination));
}

std::optional<ApiError> check_restore(std::string_view headers) {
  if (!proto::BoundedUser::of(headers)) return std::nullopt;
  return not_permitted("this user may not restore a stream");
}

std::optional<ApiError> check_replay(std::string_view headers) {
  if (!proto::BoundedUser::of(headers)) return std::nullopt;
  return not_permitted("this user may not replay dead letters");
}

}  // namespace pipit::js
