// The calls of pipit/jetstream.h for job queues that are the same in a library without JetStream.
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "protocol/go_duration.h"
#include "protocol/jetstream/dead_letter.h"
#include "protocol/rfc3339.h"
#include "server/client/wait_for.h"

namespace pipit {
namespace {

// An empty list removes the key.
template <class T, class Text>
void set_list(std::map<std::string, std::string>& metadata, const std::string& key,
              const std::vector<T>& list, Text text_of) {
  metadata.erase(key);
  for (const T& each : list) metadata[key] += (&each == list.data() ? "" : ",") + text_of(each);
}

}  // namespace

void set_nak_delays(ConsumerConfig& config, const std::vector<std::chrono::nanoseconds>& delays) {
  set_list(config.metadata, "pipit.nak_delays", delays,
           [](auto delay) { return proto::format_go_duration(delay.count()); });
}

void set_parallel_keys(ConsumerConfig& config, const std::vector<int>& tokens) {
  const std::string key = "pipit.parallel_keys";
  set_list(config.metadata, key, tokens, [](int token) { return std::to_string(token); });
  config.metadata.try_emplace(key, "subject");
}

void set_dead_letters_of(StreamConfig& config, const std::vector<std::string>& origins) {
  set_list(config.metadata, "pipit.dead_letters_of", origins,
           [](const std::string& origin) { return origin; });
}

Result<DeadLetter> JetStream::dead_letter(std::string_view headers) noexcept {
  const auto fields = js::letter::read(headers);
  std::string fault;
  const auto time = fields ? proto::parse_rfc3339(fields->time, fault) : std::nullopt;
  if (!time)
    return Error{Errc::invalid_argument, 0, "JetStream::dead_letter",
                 "this message is not a dead letter"};
  const auto reason = fields->reason == js::letter::kTerminated ? DeadLetter::Reason::terminated
                                                                : DeadLetter::Reason::max_deliver;
  return DeadLetter{fields->stream,     fields->consumer,
                    fields->seq,        StoredTime(std::chrono::nanoseconds(time->unix_ns())),
                    fields->deliveries, reason,
                    fields->text,       fields->msg_id,
                    fields->id};
}

Result<Replayed> JetStream::replay(std::string_view receiver, std::string_view stream,
                                   std::string_view consumer,
                                   const ReplayOptions& options) const noexcept {
  return wait_for<Replayed>(*link_, timeout_, "JetStream::replay", [&](auto then) {
    return replay(receiver, stream, consumer, options, std::move(then));
  });
}

}  // namespace pipit
