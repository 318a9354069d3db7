#include "jetstream/api/letter_choice.h"

#include <algorithm>
#include <string>
#include <vector>

#include "jetstream/setup/pattern_set.h"
#include "protocol/jetstream/dead_letter.h"
#include "protocol/rfc3339.h"
#include "protocol/subject.h"

namespace pipit::js {
namespace {

// These limit the work, because other API requests wait meanwhile.
constexpr size_t kExaminedLetters = 50'000;
constexpr uint64_t kExaminedBytes = uint64_t{256} << 20, kChosenSubjectBytes = uint64_t{1} << 20;

// Returns the sequences to examine in ascending order, plus one more if they exceed the limit.
Result<std::vector<uint64_t>> list_candidates(const StreamSetup& receiver,
                                              const ReplayRequest& request) {
  const auto invalid = [](const char* text) {
    return Error{Errc::invalid_argument, 0, "replay", text};
  };
  if (request.seqs) {
    if (request.from_seq != 0 || request.to_seq != 0 || !request.filter.empty())
      return invalid("seqs cannot be combined with from_seq, to_seq or filter");
    if (std::ranges::any_of(*request.seqs, [](int64_t seq) { return seq < 1; }))
      return invalid("sequences start at 1");
    std::vector<uint64_t> seqs(request.seqs->begin(), request.seqs->end());
    std::ranges::sort(seqs);
    seqs.erase(std::unique(seqs.begin(), seqs.end()), seqs.end());
    return seqs;
  }
  if (!request.filter.empty() && !proto::is_valid_subject(request.filter))
    return invalid("filter is not a valid subject");
  if (request.to_seq != 0 && request.to_seq < request.from_seq)
    return invalid("to_seq is below from_seq");
  auto seqs = receiver.store->list(receiver.id, filter_of(request.filter), request.from_seq,
                                   kExaminedLetters + 1);
  if (seqs && request.to_seq != 0)
    std::erase_if(seqs.value(), [&request](uint64_t seq) { return seq > request.to_seq; });
  return seqs;
}

}  // namespace

Result<ReplayOrder> choose_letters(const StreamSetup& receiver, const StreamSetup& origin,
                                   std::string_view consumer, const ReplayRequest& request) {
  const auto seqs = list_candidates(receiver, request);
  if (!seqs) return seqs.error();
  ReplayOrder order;
  order.home_ns = receiver.life_ns();
  uint64_t examined = 0, bytes = 0, subject_bytes = 0;
  for (const uint64_t seq : seqs.value()) {
    if (order.letters.size() == ReplayOrder::kMost || examined++ == kExaminedLetters ||
        bytes >= kExaminedBytes || subject_bytes >= kChosenSubjectBytes) {
      order.next_seq = seq;
      break;
    }
    const auto message = receiver.store->read(receiver.id, seq);
    if (message.has_failed()) return message.error();
    if (message.is_found())
      bytes += message.value().headers.size() + message.value().payload.size();
    const auto fields = message.is_found() ? letter::read(message.value().headers) : std::nullopt;
    const bool is_own = fields && fields->stream == origin.name() && fields->consumer == consumer;
    if (!is_own) {
      if (request.seqs) ++(message.is_found() ? order.skipped.foreign : order.skipped.missing);
      continue;
    }
    const auto job = origin.store->read(origin.id, fields->seq);
    if (job.has_failed()) return job.error();
    // In a stream that was created again or restored, another job may have this sequence.
    const bool is_same = job.is_found() && job.value().subject == message.value().subject &&
                         proto::format_unix_ns(job.value().ts_ns) == fields->time;
    order.letters.push_back(
        {seq, fields->seq, message.value().ts_ns, is_same ? job.value().subject : std::string()});
    subject_bytes += order.letters.back().subject.size();
  }
  return order;
}

}  // namespace pipit::js
