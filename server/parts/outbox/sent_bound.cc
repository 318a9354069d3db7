#include "server/parts/outbox/sent_bound.h"

#include <cstdlib>
#include <utility>

#include "jetstream/store/disk/disk_vfs.h"
#include "transport/platform/file.h"

namespace pipit {
namespace {

constexpr const char* kStampName = "outbox-stamp";

std::string stamp_path_in(const std::string& folder) { return folder + '/' + kStampName; }

}  // namespace

void SentBound::set_store(const std::string& folder, std::string life) {
  folder_ = folder;
  life_ = folder.empty() ? std::string() : std::move(life);
}

std::string SentBound::record_of(uint64_t bound) const {
  const auto stamp_ns =
      life_.empty() ? std::nullopt : net::file_change_time_ns(stamp_path_in(folder_));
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
  if (!life_.empty() && !net::file_status(stamp_path_in(folder_)))
    (void)net::write_file(stamp_path_in(folder_), {}, 0600, net::Sync::no);
  return {++writes_, bound, record_of(bound)};
}

bool SentBound::must_remove_stamp(bool is_stored) const {
  if (!life_.empty()) return !is_stored;
  return !folder_.empty() && net::file_status(stamp_path_in(folder_)).has_value();
}

Result<void> SentBound::remove_stamp(const std::string& folder) {
  const auto disk = js::store::DiskVfs::open_unlocked(folder);
  if (!disk) return disk.error();
  // A missing stamp also needs the fsync, because another outbox may just have removed it.
  if (auto removed = disk.value()->remove(kStampName);
      !removed && net::file_status(stamp_path_in(folder)))
    return removed;
  return disk.value()->sync_names();
}

void SentBound::end_write(const Write& write) {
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
