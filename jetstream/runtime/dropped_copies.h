// DroppedCopies: counts and logs the messages whose copies for MQTT sessions were given up, for all accounts. It belongs to
// JetStream, because streams also give up copies while MQTT is off.
//
// Any thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pipit::js {

class DroppedCopies {
 public:
  // Beyond this number, a new entry replaces the one that has not changed for the longest time.
  static constexpr size_t kMaxEntries = 64;

  enum class Cause : uint8_t {
    deleted,     // the message or its note was deleted or damaged before the copy was made
    not_loaded,  // too many notes have accumulated while the sessions were not loaded
    not_stored,  // the queues have rejected the copy
  };
  struct Entry {
    std::string account, stream;  // `stream` is empty if no stream has stored the messages
    Cause cause = Cause::deleted;
    std::string error = {};  // the latest, for Cause::not_stored
    uint64_t count = 0, logged = 0;
    int64_t changed_ns = 0;
    std::optional<int64_t> logged_ns = {};

    std::string_view cause_name() const;
    // For example: 3 of the stream "A", because ...
    std::string describe(uint64_t messages) const;
  };

  // `warn` writes a line to the log, and `now_ns` reads a monotonic clock. Both are called with a lock held.
  DroppedCopies(std::function<void(const std::string&)> warn, std::function<int64_t()> now_ns)
      : warn_(std::move(warn)), now_ns_(std::move(now_ns)) {}

  // Only counts; call log() afterwards. A `count` of 0 has no effect.
  void add(std::string_view account, std::string_view stream, Cause cause, uint64_t count,
           std::string_view error = {});
  // Logs the messages that were added since an entry's last line, at most every ten seconds unless `is_final`.
  void log(bool is_final = false);

  // Those that have changed within this time.
  std::vector<Entry> entries(int64_t max_age_ns = INT64_MAX) const;
  uint64_t total() const;

 private:
  void write_line(Entry& entry);

  const std::function<void(const std::string&)> warn_;
  const std::function<int64_t()> now_ns_;
  mutable std::mutex mutex_;  // guards the members below
  std::vector<Entry> entries_;
  uint64_t total_ = 0;
};

}  // namespace pipit::js
