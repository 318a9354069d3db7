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

}  // namespace

// PIPIT.REPLAY.<receiver>.<stream>.<consumer>
ApiOutcome Api::replay(ApiCall& call) {
  if (ApiOutcome refused = check_replay(call.headers)) return refused;
  ReplayRequest request;
  if (const std::string fault = read_body(call.body, request); !fault.empty())
    return bad_replay(fault);
  SetupRef receiver, origin;
  ConsumerRef consumer;
  if (ApiOutcome missing = find(call, receiver)) return missing;
  proto::Tokens tokens;
  tokens.split(call.endpoint);
  call.stream = tokens[3];
  if (ApiOutcome missing = find(call, origin, consumer)) return missing;
  const LetterStreams listing = catalogue_.job_streams().receivers.find(*origin, *consumer);
  if (receiver != listing.receiver && receiver != listing.shadowed)
    return bad_replay(proto::quoted(receiver->name()) +
                      " does not receive the dead letters of this consumer");
  auto order = choose_letters(*receiver, *origin, consumer->name(), request);
  if (!order && order.error().code == Errc::invalid_argument) return bad_replay(order.error().text);
  if (!order) return stream_error(JsErr::stream_general, order.error());
  if (ApiOutcome failed = consumers_.replay(origin, consumer, order.value())) return failed;
  const auto& [missing, foreign, replaying, queued] = order.value().skipped;
  const uint64_t skipped = missing + foreign + replaying + queued;
  call.json.field("replayed", order.value().replayed).field("skipped", skipped);
  if (skipped > 0) {
    call.json.key("skipped_because").begin_object();
    for (const auto& [why, count] :
         {std::pair("no_such_letter", missing), std::pair("not_of_this_consumer", foreign),
          std::pair("already_replaying", replaying), std::pair("job_still_queued", queued)})
      if (count > 0) call.json.field(why, count);
    call.json.end_object();
  }
  call.json.field("next_seq", order.value().next_seq);
  return {};
}

}  // namespace pipit::js
