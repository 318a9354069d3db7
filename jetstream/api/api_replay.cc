// The request that gives dead letters back to their consumer.
#include <string>
#include <utility>

#include "jetstream/api/api.h"
#include "jetstream/api/bounded_users.h"
#include "jetstream/api/letter_choice.h"
#include "protocol/quote.h"
#include "protocol/subject.h"

namespace pipit::js {
namespace {

ApiError bad_replay(const std::string& why) {
  ApiError error = api_error(JsErr::bad_request);
  error.description += ": " + why;
  return error;
}

void write_replay_result(proto::JsonWriter& json, const ReplayOrder& order) {
  const auto& [missing, foreign, replaying, queued] = order.skipped;
  const uint64_t skipped = missing + foreign + replaying + queued;
  json.field("replayed", order.replayed).field("skipped", skipped);
  if (skipped > 0) {
    json.key("skipped_because").begin_object();
    for (const auto& [why, count] :
         {std::pair("no_such_letter", missing), std::pair("not_of_this_consumer", foreign),
          std::pair("already_replaying", replaying), std::pair("job_still_queued", queued)})
      if (count > 0) json.field(why, count);
    json.end_object();
  }
  json.field("next_seq", order.next_seq);
}

}  // namespace

// PIPIT.REPLAY.<receiver>.<stream>.<consumer>
ApiOutcome Api::replay(ApiCall& call) {
  if (ApiOutcome refused = check_replay(call.headers)) return refused;
  ReplayRequest request;
  if (const std::string fault = read_body(call.body, request); !fault.empty())
    return bad_replay(fault);
  SetupRef receiver, origin;
  ConsumerRef consumer;
  proto::Tokens tokens;
  tokens.split(call.endpoint);
  call.stream = tokens[2];
  if (ApiOutcome missing = find(call, receiver)) return missing;
  call.stream = tokens[3];
  if (ApiOutcome missing = find(call, origin, consumer)) return missing;
  const DeadLetterStreams listing = catalogue_.job_streams().receivers.find(*origin, *consumer);
  if (receiver != listing.receiver && receiver != listing.shadowed)
    return bad_replay(proto::quoted(receiver->name()) +
                      " does not receive the dead letters of this consumer");
  auto order = choose_letters(*receiver, *origin, consumer->name(), request);
  if (!order && order.error().code == Errc::invalid_argument) return bad_replay(order.error().text);
  if (!order) return stream_error(JsErr::stream_general, order.error());
  ConsumerChange change(origin, consumer);
  if (ApiOutcome failed = consumers_.replay(change, order.value())) return failed;
  return after_commit(call, std::move(change),
                      [done = std::move(order).value()](ApiCall& next, ConsumerChange&) {
                        write_replay_result(next.json, done);
                        return ApiOutcome();
                      });
}

}  // namespace pipit::js
