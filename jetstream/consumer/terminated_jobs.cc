#include "jetstream/consumer/terminated_jobs.h"

#include <iterator>
#include <string>
#include <utility>

namespace pipit::js {
namespace {

constexpr char kTerminatedRecord = 't', kTermTextRecord = 'T';
constexpr size_t kBytesOfTermText = 96;

void write_terminated(std::string& out, uint64_t first, uint64_t last) {
  out += kTerminatedRecord;
  put_varint(out, first);
  put_varint(out, last - first + 1);
}

void write_term_text(std::string& out, uint64_t seq, std::string_view text) {
  out += kTermTextRecord;
  put_varint(out, seq);
  put_text(out, text);
}

}  // namespace

std::string_view TerminatedJobs::text_of(uint64_t seq) const {
  const auto after = texts_.upper_bound(seq);
  return after == texts_.begin() ? std::string_view() : std::prev(after)->second;
}

void TerminatedJobs::add(uint64_t seq, std::string_view text) {
  const auto set = [this](uint64_t from, std::string_view its) {
    write_term_text(changes_, from, its);
    put_text_from(from, std::string(its));
  };
  // Recovery may restore entries that drop_below() erased, so the first job gets its own entry.
  if (text_of(seq) != text || texts_.upper_bound(seq) == texts_.begin()) {
    if (const auto next = seqs_.next(seq + 1); next && !texts_.contains(next->first))
      set(next->first, text_of(next->first));
    set(seq, text);
  }
  write_terminated(changes_, seq, seq);
  put(seq, seq);
}

void TerminatedJobs::put(uint64_t first, uint64_t last) {
  seqs_.erase({first, last});
  seqs_.insert({first, last, 0});
}

void TerminatedJobs::put_text_from(uint64_t seq, std::string text) {
  if (const auto old = texts_.find(seq); old != texts_.end()) erase_text(old);
  text_bytes_ += kBytesOfTermText + text.size();
  texts_.emplace(seq, std::move(text));
}

void TerminatedJobs::erase_text(Texts::iterator at) {
  text_bytes_ -= kBytesOfTermText + at->second.size();
  texts_.erase(at);
}

void TerminatedJobs::drop_below(uint64_t seq) {
  seqs_.erase({0, seq - 1});
  while (!texts_.empty() &&
         (empty() || (texts_.size() > 1 && std::next(texts_.begin())->first <= seq)))
    erase_text(texts_.begin());
}

void TerminatedJobs::drop_above(uint64_t seq) { seqs_.erase({seq + 1, UINT64_MAX}); }

void TerminatedJobs::encode(std::string& out) const {
  if (empty()) return;
  for (const auto& [seq, text] : texts_) write_term_text(out, seq, text);
  for (auto run = seqs_.next(0); run; run = seqs_.next(run->last + 1))
    write_terminated(out, run->first, run->last);
}

bool TerminatedJobs::apply(char kind, VarintReader& reader) {
  if (kind != kTerminatedRecord && kind != kTermTextRecord) return false;
  const uint64_t seq = reader.number();
  if (kind == kTermTextRecord)
    put_text_from(seq, std::string(reader.text()));
  else if (const uint64_t count = reader.number(); seq + count > seq)
    put(seq, seq + count - 1);
  return true;
}

}  // namespace pipit::js
