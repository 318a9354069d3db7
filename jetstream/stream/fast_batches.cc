#include "jetstream/stream/fast_batches.h"

#include <algorithm>

#include "jetstream/formats/required_level.h"
#include "pipit/result.h"
#include "protocol/json_writer.h"
#include "protocol/sender_headers.h"

namespace pipit::js {
namespace {

using Kind = FastAnswer::Kind;
using Operation = FastReply::Operation;

FastBatches::Step refusal(JsErr error) {
  FastBatches::Step step;
  step.error = api_error(error);
  return step;
}

}  // namespace

std::string fast_answer(const FastAnswer& answer) {
  PIPIT_ASSERT(answer.kind != Kind::done);
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object();
  if (answer.kind == Kind::flow)
    json.field("type", "ack").field("seq", answer.seq).field("msgs", answer.other);
  else
    json.field("type", "gap").field("last_seq", answer.other).field("seq", answer.seq);
  json.end_object();
  return text;
}

std::string fast_error(uint64_t seq, const ApiError& error) {
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object().field("type", "err").field("seq", seq).key("error");
  write_api_error(json, error);
  json.end_object();
  return text;
}

FastBatch* FastBatches::find(std::string_view id, int64_t now_ns) {
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return nullptr;
  if (!time_.is_over(found->second->wait, now_ns)) return found->second;
  // After a reload that shortens the time, run_out() may not have reached this batch.
  close(*found->second);
  run_out(now_ns);
  return nullptr;
}

// Alone in its stream it is answered as rarely as its publisher likes; beside others it begins
// slowly.
FastBatch& FastBatches::begin(const FastReply& said) {
  FastBatch& batch = open_.emplace_back();
  batch.place = std::prev(open_.end());
  batch.id = said.id;
  by_id_.emplace(batch.id, &batch);
  batch.gaps_are_ok = said.gaps_are_ok;
  batch.is_from_outbox = said.is_from_outbox;
  batch.flow_max = said.flow;
  batch.flow = open_.size() > 1 ? uint16_t{1} : std::min(kFlowMax, said.flow);
  return batch;
}

FastBatches::Step FastBatches::take(const StreamConfig& config, const FastReply* said,
                                    std::string_view headers, uint64_t bytes, int64_t now_ns) {
  if (config.sealed) return refusal(JsErr::sealed);
  if (proto::exceeds_limit(headers, bytes, config.max_msg_size))
    return refusal(JsErr::message_too_large);
  if (!config.allow_batched && (said == nullptr || !said->is_from_outbox))
    return refusal(JsErr::batch_disabled);
  if (said == nullptr) return refusal(JsErr::batch_invalid_pattern);
  if (said->id.size() > kIdBytesMax) return refusal(JsErr::batch_invalid_id);

  FastBatch* batch = find(said->id, now_ns);
  if (batch == nullptr) {
    if (said->seq != 1 || said->operation == Operation::ping)
      return refusal(JsErr::batch_unknown_id);
    if (!server_.add(open_.size(), kOpenMax)) return refusal(JsErr::batch_too_many);
    batch = &begin(*said);
  }
  if (requires_higher_level(headers)) {
    ++batch->held;
    close(*batch);
    let_go(*batch);
    return refusal(JsErr::required_api_level);
  }
  batch->wait = {now_ns, server_.idle_ns()};
  open_.splice(open_.end(), open_, batch->place);
  ++batch->held;
  if (said->operation == Operation::ping) return ping(*batch, *said);

  Step step;
  step.batch = batch;
  const uint64_t expected = batch->taken + 1;
  if (said->seq != expected) step.answers.add({Kind::gap, said->seq, expected});
  // What came before comes again only by mistake.
  if (said->seq < expected || (said->seq > expected && !batch->gaps_are_ok)) {
    finish(*batch, step.answers);
    return step;
  }
  batch->taken = said->seq;
  if (said->operation == Operation::end) {
    --batch->taken;
    finish(*batch, step.answers);
    return step;
  }
  step.stores = true;
  // A service import passes only one answer for each message, and an outbox needs the acknowledgement.
  step.begins = said->seq == 1 && said->operation != Operation::commit && !said->is_from_outbox;
  return step;
}

FastBatches::Step FastBatches::ping(FastBatch& batch, const FastReply& said) {
  Step step;
  step.batch = &batch;
  if (said.seq > batch.taken) {
    step.answers.add({Kind::gap, said.seq + 1, batch.taken + 1});
    if (!batch.gaps_are_ok) {
      finish(batch, step.answers);
      return step;
    }
    batch.taken = batch.stored = said.seq;
    if (flows(batch, step.answers)) return step;
  }
  step.answers.add({Kind::flow, batch.answered, batch.flow});
  return step;
}

FastAnswers FastBatches::stored(FastBatch& batch, const FastReply& said) {
  FastAnswers answers;
  batch.stored = batch.taken;
  if (said.operation == Operation::commit)
    finish(batch, answers);
  else
    flows(batch, answers);
  return answers;
}

FastAnswers FastBatches::repeated(FastBatch& batch, const FastReply& said) {
  FastAnswers answers;
  batch.stored = batch.taken;
  flows(batch, answers);
  if (said.operation == Operation::commit && !is_stillborn(batch, said)) finish(batch, answers);
  return answers;
}

FastAnswers FastBatches::refused(FastBatch& batch, const FastReply& said) {
  FastAnswers answers;
  if (said.gaps_are_ok && said.operation != Operation::commit) return answers;
  --batch.taken;
  finish(batch, answers);
  return answers;
}

void FastBatches::finish(FastBatch& batch, FastAnswers& answers) {
  answers.add({Kind::done, batch.taken, 0});
  close(batch);
}

// Is an answer due? Then the next one comes later, or sooner, by how many share the stream.
bool FastBatches::flows(FastBatch& batch, FastAnswers& answers) {
  const uint64_t due = (batch.stored - batch.answered) / batch.flow;
  if (due == 0) return false;
  batch.answered += due * batch.flow;
  const size_t share = std::max<size_t>(1, kFlowMax / open_.size());
  const auto most = static_cast<uint16_t>(std::min<size_t>(share, batch.flow_max));
  if (batch.flow < most)
    batch.flow = static_cast<uint16_t>(std::min(batch.flow * 2, int{most}));
  else
    batch.flow = std::max(static_cast<uint16_t>(batch.flow / 2), most);
  answers.add({Kind::flow, batch.answered, batch.flow});
  return true;
}

void FastBatches::close(FastBatch& batch) {
  if (!batch.open) return;
  batch.open = false;
  server_.remove();
  by_id_.erase(batch.id);
  if (batch.held > 0)
    closing_.splice(closing_.end(), open_, batch.place);
  else
    open_.erase(batch.place);
}

void FastBatches::let_go(FastBatch& batch) {
  if (--batch.held == 0 && !batch.open) closing_.erase(batch.place);
}

void FastBatches::run_out(int64_t now_ns) {
  while (!open_.empty() && time_.is_over(open_.front().wait, now_ns)) close(open_.front());
}

void FastBatches::close_except_outboxes() {
  for (auto next = open_.begin(); next != open_.end();)
    if (FastBatch& batch = *next++; !batch.is_from_outbox) close(batch);
}

void FastBatches::clear() {
  while (!open_.empty()) close(open_.front());
}

}  // namespace pipit::js
