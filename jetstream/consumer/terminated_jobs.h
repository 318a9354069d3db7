// TerminatedJobs: which of a consumer's given-up jobs were terminated, and with which texts. A job takes as little memory as in
// GivenUpMessages, and a text is kept once for neighbours that share it. No I/O. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "jetstream/consumer/given_up.h"
#include "jetstream/store/varint.h"

namespace pipit::js {

class TerminatedJobs {
 public:
  bool empty() const { return seqs_.empty(); }
  bool contains(uint64_t seq) const { return !empty() && seqs_.times(seq).has_value(); }
  // Returns the +TERM text of a contained job. The view is valid until the next change.
  std::string_view text_of(uint64_t seq) const;
  size_t memory_bytes() const { return seqs_.memory_bytes() + text_bytes_; }

  void add(uint64_t seq, std::string_view text);
  // take_changes() omits these two calls, because the DeliveryState stores which jobs have failed.
  void drop_below(uint64_t seq);
  void drop_above(uint64_t seq);

  // As in PendingDeadLetters. apply() returns false for a kind of record that is not its own.
  void encode(std::string& out) const;
  void take_changes(std::string& out) { out += std::exchange(changes_, {}); }
  bool apply(char kind, VarintReader& reader);

 private:
  using Texts = std::map<uint64_t, std::string>;

  void put(uint64_t first, uint64_t last);
  void put_text_from(uint64_t seq, std::string text);
  void erase_text(Texts::iterator at);

  GivenUpMessages seqs_;
  Texts texts_;  // an entry applies from its sequence up to the next entry
  size_t text_bytes_ = 0;
  std::string changes_;
};

}  // namespace pipit::js
