// Stream: traced publishes. The stream predicts the outcome by running its checks in advance, so
// untraced publishes pay nothing. The texts are nats-server's internal errors, which differ from
// its API errors.
#include <memory>
#include <string>
#include <utility>

#include "jetstream/formats/fast_reply.h"
#include "jetstream/runtime/kept_message.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "protocol/quote.h"

namespace pipit::js {
namespace {

using Asked = PublishHeader;

// Returns the value after the colon in an error's description.
std::string value_in(const ApiError& error) {
  const size_t colon = error.description.find(": ");
  return colon == std::string::npos ? "" : error.description.substr(colon + 2);
}

std::string traced_text(const ApiError& error, const PublishHeaders& asks) {
  switch (static_cast<JsErr>(error.err_code)) {
    case JsErr::wrong_last_sequence: {
      const std::string_view of_subject = asks[Asked::expected_last_subject_seq];
      std::string text = of_subject.empty() ? "last sequence" : "last sequence by subject";
      text.append(" mismatch: ");
      text.append(of_subject.empty() ? asks[Asked::expected_last_seq] : of_subject);
      return text.append(" vs ").append(value_in(error));
    }
    case JsErr::wrong_last_msg_id:
      return "last msgid mismatch: " + proto::quoted(asks[Asked::expected_last_msg_id]) + " vs " +
             proto::quoted(value_in(error));
    case JsErr::message_too_large:
    case JsErr::headers_too_large:
      return "maximum payload exceeded";
    case JsErr::ttl_disabled:
      return "message TTL disabled";
    case JsErr::stream_not_match:
    case JsErr::rollup_failed:
    case JsErr::store_failed:
      return error.description;
    default:
      return error.description + " (" + std::to_string(error.err_code) + ")";
  }
}

}  // namespace

bool Stream::receive_traced(const HostMessage& message, bool only, const Tell& tell) {
  if (shard_.host() == nullptr) return false;
  if (message.is_late && !setup_->config.no_ack) return true;
  const auto take_it = [this, only, tell](const HostMessage& traced) {
    Outcome outcome = foresee(traced, only);
    if (!only) {
      ApiError refusal;
      answers_.copy_refusals_to(&refusal);
      take(traced, store::Patience::wait);
      answers_.copy_refusals_to(nullptr);
      if (outcome.error.empty() && refusal.err_code != 0)
        outcome.error = traced_text(refusal, PublishHeaders(traced.headers));
    }
    tell(outcome);
  };
  const auto search = [this, take_it](const HostMessage& traced) {
    if (!closed_ && must_look_up(traced))
      look_up_first(traced, take_it);
    else
      take_it(traced);
  };
  if (deferred_.empty()) {
    search(message);
    return true;
  }
  ApiError refusal;
  answers_.copy_refusals_to(&refusal);
  defer(message, search);
  answers_.copy_refusals_to(nullptr);
  if (refusal.err_code != 0)
    tell({setup_->name(), std::string(message.subject), false,
          traced_text(refusal, PublishHeaders(message.headers))});
  return true;
}

// `answers`: the message is only traced, so a refusal or a duplicate gets its answer here.
Receiver::Outcome Stream::foresee(const HostMessage& message, bool answers) {
  Outcome outcome;
  outcome.stream = setup_->name();
  if (closed_) {
    outcome.error = "stream closed";
    return outcome;
  }
  Publish publish;
  publish.subject = message.subject;
  if (answers && !setup_->config.no_ack) publish.reply = message.reply;
  publish.headers = message.headers;
  publish.payload = message.payload;
  publish.ts_ns = shard_.clock().wall_ns();
  const bool in_batch =
      is_fast_reply(message.reply) ||
      (setup_->config.allow_atomic && !PublishHeaders(message.headers)[Asked::batch_id].empty());
  // The messages of a batch are checked together later.
  if (in_batch) {
    outcome.subject = publish.subject;
    return outcome;
  }
  const Verdict verdict = ingest_.check(*setup_, publish, shard_.progress().failures());
  if (verdict.kind == Verdict::Kind::refused) {
    outcome.error = traced_text(verdict.error, publish.asks);
    answers_.send(publish.reply, answers_.acks().error(verdict.error));
  } else if (verdict.kind == Verdict::Kind::duplicate) {
    outcome.error = "msgid is duplicate";
    publish.extra = PubAckWriter::kDuplicate;
    if (!publish.reply.empty()) wait(publish, {verdict.seq, verdict.ticket, verdict.ticket}, {});
  } else if (const auto full = find_full(publish)) {
    outcome.error = traced_text(api_error(*full), publish.asks);
    answers_.send(publish.reply, answers_.acks().error(api_error(*full)));
  } else {
    outcome.subject = publish.subject;
    outcome.no_interest = !is_kept(verdict, publish.subject);
  }
  return outcome;
}

}  // namespace pipit::js
