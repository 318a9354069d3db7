#include "jetstream/formats/fast_reply.h"

#include <algorithm>
#include <charconv>
#include <limits>

#include "protocol/headers.h"
#include "protocol/jetstream/outbox_batch.h"
#include "protocol/json_reader.h"

namespace pipit::js {
namespace {

using Operation = FastReply::Operation;

constexpr uint16_t kFlowIfNoneGiven = 10;

// The last token of `subject`, which loses it. Nothing: there is no dot (any more).
std::optional<std::string_view> take_last(std::string_view& subject) {
  const size_t dot = subject.rfind('.');
  if (dot == std::string_view::npos) return {};
  const std::string_view token = subject.substr(dot + 1);
  subject = subject.substr(0, dot);
  return token;
}

// Digits alone. Nothing: it is no number; the largest one: it does not fit.
std::optional<uint64_t> number(std::string_view text) {
  uint64_t value = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, status] = std::from_chars(text.data(), end, value);
  if (text.empty() || stop != end) return {};
  return status == std::errc() ? value : std::numeric_limits<uint64_t>::max();
}

bool may_have(Operation operation, uint64_t seq) {
  if (seq == 0 || seq == std::numeric_limits<uint64_t>::max()) return false;
  if (operation == Operation::start) return seq == 1;
  // A batch of nothing has no end.
  if (operation == Operation::append || operation == Operation::end) return seq > 1;
  return true;
}

}  // namespace

std::string imported_fast_reply(std::string_view reply, std::string_view headers) {
  static constexpr proto::JsonField<std::string> kFields[] = {
      {"reply", [](proto::JsonReader& json, std::string& out) { json.read(out); }}};
  if (!reply.starts_with("_R_.")) return {};
  const auto info = proto::header_value(headers, "Nats-Request-Info");
  std::string given;
  if (info && (info->find(".$FI") != info->npos || info->find(kBatchQuery) != info->npos))
    (void)proto::read_json_request(*info, false, given, {"ClientInfo", kFields});
  return is_fast_reply(given) || is_batch_query(given) ? given : std::string();
}

std::optional<FastReply> parse_fast_reply(std::string_view reply) {
  if (!is_fast_reply(reply)) return {};
  std::string_view rest = reply.substr(0, reply.size() - 4);
  const auto operation = take_last(rest), seq = take_last(rest), gaps = take_last(rest),
             flow = take_last(rest), id = take_last(rest);
  if (!id) return {};

  FastReply said;
  const auto verb = number(*operation);
  if (!verb || *verb > static_cast<uint64_t>(Operation::ping)) return {};
  said.operation = static_cast<Operation>(*verb);
  said.seq = number(*seq).value_or(0);
  if (!may_have(said.operation, said.seq)) return {};
  if (*gaps != "ok" && *gaps != "fail") return {};
  said.gaps_are_ok = *gaps == "ok";
  const uint64_t wanted = number(*flow).value_or(0);
  said.flow = wanted == 0 ? kFlowIfNoneGiven
                          : static_cast<uint16_t>(std::min<uint64_t>(wanted, UINT16_MAX));
  said.id = *id;
  return said;
}

}  // namespace pipit::js
