// The calls of pipit/pipit_jetstream.h for job queues. They are the same in a library without JetStream.
#include <string>

#include "pipit/jetstream.h"
#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

namespace {

static_assert(static_cast<int>(DeadLetter::Reason::terminated) == PIPIT_DEAD_TERMINATED);

// Returns null, or an error text.
const char* read_replay(const pipit_replay_options* from, ReplayOptions& options) {
  if (from == nullptr) return nullptr;
  if (broken(from->filter)) return kBroken;
  if (from->seqs == nullptr && from->seq_count > 0)
    return "`seqs` is null, but `seq_count` is not 0";
  options = {{from->seqs, from->seqs + from->seq_count},
             from->from_seq,
             from->to_seq,
             std::string(view(from->filter))};
  return nullptr;
}

pipit_replayed replayed_of(const Replayed& done) {
  return {done.replayed, done.skipped, done.next_seq};
}

}  // namespace

int pipit_dead_letter_of(const pipit_msg* msg, pipit_dead_letter* out, pipit_error* err) {
  if (msg == nullptr) return invalid(err, __func__, kNullHandle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  if (broken(*msg)) return invalid(err, __func__, kBroken);
  const auto found = JetStream::dead_letter(view(msg->headers));
  if (!found.ok()) return fail(err, __func__, found.error());
  const DeadLetter& letter = found.value();
  *out = {str(letter.stream), str(letter.consumer),
          letter.seq,         letter.time.time_since_epoch().count(),
          letter.deliveries,  static_cast<int>(letter.reason),
          str(letter.text),   str(letter.msg_id),
          str(letter.id)};
  return 0;
}

int pipit_replay(pipit_client* handle, pipit_str receiver, pipit_str stream, pipit_str consumer,
                 const pipit_replay_options* options, int64_t timeout_ms, pipit_replayed* out,
                 pipit_error* err) {
  const Pinned client(handle);
  if (const char* fault = fault_of(client, true, {receiver, stream, consumer}))
    return invalid(err, __func__, fault);
  ReplayOptions wanted;
  if (const char* fault = read_replay(options, wanted)) return invalid(err, __func__, fault);
  const auto done =
      streams_of(client, timeout_ms).replay(view(receiver), view(stream), view(consumer), wanted);
  if (done.ok() && out != nullptr) *out = replayed_of(done.value());
  return answer(err, __func__, done);
}

int pipit_replay_then(pipit_client* handle, pipit_str receiver, pipit_str stream,
                      pipit_str consumer, const pipit_replay_options* options, int64_t timeout_ms,
                      pipit_on_replayed on_done, void* ctx, pipit_release release,
                      pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {receiver, stream, consumer}))
    return invalid(err, __func__, fault);
  ReplayOptions wanted;
  if (const char* fault = read_replay(options, wanted)) return invalid(err, __func__, fault);
  const auto report = [on_done, context](const Result<Replayed>& done) {
    if (!done.ok()) return on_done(context.get(), code_of(done), nullptr);
    const pipit_replayed replayed = replayed_of(done.value());
    on_done(context.get(), 0, &replayed);
  };
  return answer(err, __func__,
                streams_of(client, timeout_ms)
                    .replay(view(receiver), view(stream), view(consumer), wanted, report));
}

int pipit_term(pipit_client* handle, const pipit_msg* msg, pipit_str reason, pipit_error* err) {
  const Pinned client(handle);
  if (msg == nullptr) return invalid(err, __func__, "the message is null");
  if (const char* fault = fault_of(client, true, {msg->reply, reason}))
    return invalid(err, __func__, fault);
  MessageView message;
  message.reply = view(msg->reply);
  return answer(err, __func__, streams_of(client).term(message, view(reason)));
}
