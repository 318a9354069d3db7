#include "server/parts/outbox/sent_bound.h"

#include <cstdlib>
#include <utility>

#include "transport/platform/file.h"

namespace pipit {

void SentBound::set_store(const std::string& folder, std::string life) {
  stamp_path_ = folder.empty() ? folder : folder + "/outbox-stamp";
  life_ = folder.empty() ? std::string() : std::move(life);
  // The removal of an earlier record may not be durable either.
  if (life_.empty() && !folder.empty()) (void)net::remove_file(stamp_path_);
}

std::string SentBound::record_of(uint64_t bound) const {
  const auto stamp_ns = life_.empty() ? std::nullopt : net::file_change_time_ns(stamp_path_);
  return stamp_ns ? std::to_string(bound) + ' ' + std::to_string(*stamp_ns) + ' ' + life_ : "";
}

uint64_t SentBound::load(const std::string& record, uint64_t last_seq) {
  const uint64_t bound = std::strtoull(record.c_str(), nullptr, 10);
  const bool is_valid = !record.empty() && record == record_of(bound);
  sent_ = loaded_ = is_valid ? std::min(bound, last_seq) : last_seq;
  unchecked_end_ = last_seq;
  stored_ = checked_seq_ = 0;
  return sent_;
}

std::optional<uint64_t> SentBound::wanted(uint64_t next_seq) const {
  // The next write begins halfway, so that sending does not wait for it.
  constexpr uint64_t kAhead = 8192;
  if (is_writing_ || life_.empty()) return std::nullopt;
  if (next_seq == 0) return stored_ > sent_ ? std::optional(sent_) : std::nullopt;
  if (next_seq + kAhead / 2 <= stored_) return std::nullopt;
  return std::max(sent_, next_seq + kAhead);
}

SentBound::Write SentBound::begin_write(uint64_t bound) {
  is_writing_ = true;
  stored_ = std::min(stored_, bound);
  if (!life_.empty() && !net::file_status(stamp_path_))
    (void)net::write_file(stamp_path_, {}, 0600, net::Sync::no);
  return {++writes_, bound, record_of(bound)};
}

void SentBound::end_write(const Write& write, bool is_stored) {
  if (!is_stored && !life_.empty()) (void)net::remove_file(stamp_path_);
  if (write.number != writes_) return;
  is_writing_ = false;
  stored_ = write.bound;
}

bool SentBound::select_for_check(uint64_t seq) {
  if (checked_seq_ != 0 || seq <= sent_ || seq > unchecked_end_) return false;
  checked_seq_ = seq;
  return true;
}

bool SentBound::end_check(uint64_t seq_at_hub) {
  const bool is_stale = seq_at_hub > loaded_;
  if (is_stale) note_sent(unchecked_end_);
  unchecked_end_ = checked_seq_ = 0;
  return !is_stale;
}

}  // namespace pipit
