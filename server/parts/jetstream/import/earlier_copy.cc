#include "server/parts/jetstream/import/earlier_copy.h"

#include <simdjson.h>

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "jetstream/config/consumer_config_check.h"
#include "jetstream/config/consumer_config_json.h"
#include "jetstream/config/stream_config_json.h"
#include "pipit/jetstream.h"
#include "protocol/jetstream/api_requests.h"
#include "server/client/js_api/stream_records.h"

namespace pipit {
namespace {

constexpr std::chrono::milliseconds kCopyAnswersWithin(60'000);

uint64_t consumer_seq_in(simdjson::dom::object info, std::string_view member) {
  uint64_t seq = 0;
  if (info.at_key(member).at_key("consumer_seq").get(seq) != simdjson::SUCCESS) return 0;
  return seq;
}

// Other consumers are deleted when inactive, or when a mirror or source replaces them.
bool is_lasting(const js::ConsumerConfig& consumer) {
  return consumer.is_durable() && !consumer.sourcing && consumer.inactive_threshold_ns == 0;
}

}  // namespace

Result<std::optional<EarlierCopy>> EarlierCopy::find(Client& client, const std::string& stream,
                                                     int64_t created_ns) {
  using Found = std::optional<EarlierCopy>;
  JetStream jetstream(client, kCopyAnswersWithin);
  const auto info = jetstream.stream(stream);
  if (!info && info.error().code == Errc::not_found) return Found();
  if (!info) return info.error();
  if (info.value().created.time_since_epoch().count() != created_ns) return Found();
  auto definition = js::read_stored_stream(write_stream_config(info.value().config));
  if (!definition) return Error{Errc::io, 0, "import", "its earlier import cannot be read"};
  EarlierCopy copy;
  copy.config_ = std::move(definition->config);
  copy.messages_ = info.value().messages;
  copy.last_seq_ = info.value().last_seq;
  if (copy.messages_ > 0) {
    const auto newest = jetstream.last_message(stream, ">");
    if (!newest) return newest.error();
    copy.newest_seq_ = newest.value().seq;
    copy.newest_ns_ = newest.value().time.time_since_epoch().count();
  }
  const auto consumers = jetstream.consumers(stream);
  if (!consumers) return consumers.error();
  for (const ConsumerInfo& consumer : consumers.value()) {
    const auto answer = client.request(js::api::consumer_info(stream, consumer.name).subject(), "",
                                       kCopyAnswersWithin);
    if (!answer) return answer.error();
    simdjson::dom::parser parser;
    simdjson::dom::object object;
    const std::string_view text = answer.value()->payload;
    auto stored = js::read_stored_consumer(text);
    if (!stored || parser.parse(text.data(), text.size()).get(object) != simdjson::SUCCESS)
      continue;
    js::set_static_metadata(stored->config);
    copy.consumers_[consumer.name] = {std::move(stored->config), stored->created.unix_ns(),
                                      consumer_seq_in(object, "delivered"),
                                      consumer_seq_in(object, "ack_floor"), consumer.ack_pending};
  }
  return Found(std::move(copy));
}

std::string EarlierCopy::lack(Client& client, const js::FilesSurvey& files) const {
  const auto has_newest = [&] {
    const auto newest =
        JetStream(client, kCopyAnswersWithin).message(config_.name, files.newest_seq);
    return newest && newest.value().time.time_since_epoch().count() == files.newest_ns;
  };
  // Limits on age remove messages of the copy that the files still have.
  const bool all_expired = messages_ == 0 && last_seq_ == files.last_seq;
  if (files.messages > 0 && !all_expired && !has_newest())
    return "messages up to " + std::to_string(files.newest_seq) + " may be missing";
  if (last_seq_ < files.last_seq)
    return "its last sequence in nats-server is " + std::to_string(files.last_seq);
  if (last_seq_ == files.last_seq && messages_ > files.messages)
    return "it has messages that nats-server has deleted";
  for (const js::ArchivedConsumer& consumer : files.consumers) {
    if (!is_lasting(consumer.config)) continue;
    const std::string& name = consumer.config.name;
    const auto known = consumers_.find(name);
    if (known == consumers_.end()) return "consumer " + name + " is missing";
    if (known->second.delivered < consumer.state.delivered.consumer ||
        known->second.acked < consumer.state.ack_floor.consumer)
      return "consumer " + name + " has advanced further in nats-server";
  }
  return {};
}

bool EarlierCopy::differs(const js::StreamConfig& config, const js::FilesSurvey& files) const {
  if (!js::same_stream(config_, config)) return true;
  return std::ranges::any_of(files.consumers, [this](const js::ArchivedConsumer& consumer) {
    const auto known = consumers_.find(consumer.config.name);
    if (!is_lasting(consumer.config) || known == consumers_.end()) return false;
    const Consumer& here = known->second;
    return !js::same_consumer(here.config, consumer.config) ||
           (consumer.created_ns != 0 && consumer.created_ns != here.created_ns) ||
           here.ack_pending > consumer.state.pending.size();
  });
}

// A consumer that the files do not have was created since, or nats-server has deleted it since, which looks the same.
bool EarlierCopy::has_used_consumers(const js::FilesSurvey& files) const {
  return std::ranges::any_of(consumers_, [&files](const auto& known) {
    if (!is_lasting(known.second.config)) return false;
    const auto there = std::ranges::find_if(
        files.consumers, [&known](const auto& each) { return each.config.name == known.first; });
    return there == files.consumers.end() ||
           known.second.delivered > there->state.delivered.consumer;
  });
}

Result<EarlierCopy::Verdict> EarlierCopy::compare(Client& client, const js::StreamConfig& config,
                                                  const js::FilesSurvey& files) const {
  // The newest message of the copy came from the files only if they have it, too.
  const bool unproven = newest_seq_ > 0 && files.asked_ns != newest_ns_;
  const bool used =
      last_seq_ > files.last_seq || (unproven && files.asked_ns != 0) || has_used_consumers(files);
  const std::string lacks = lack(client, files);
  if (!used && !unproven)
    return lacks.empty() && !differs(config, files) ? Verdict::complete : Verdict::outdated;
  if (lacks.empty()) return Verdict::complete;
  return Error{Errc::conflict, 0, "import",
               std::string(used ? "it was" : "it may have been") +
                   " used here since it was imported, and " + lacks +
                   "; delete it to import all of it again"};
}

}  // namespace pipit
