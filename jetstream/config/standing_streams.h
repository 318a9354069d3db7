// StandingStreams: the streams that there are, as the checks of a new configuration ask for them.
// What an answer costs does not follow from how many there are: ten thousand are nothing special.
//
// One thread, the worker of the API.
#pragma once
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/config/stream_config.h"

namespace pipit::js {

// The bytes that the streams of all accounts have reserved by max_bytes. Any thread.
struct ReservedBytes {
  std::atomic<int64_t> memory{0}, file{0};

  std::atomic<int64_t>& of(StorageKind storage) {
    return storage == StorageKind::memory ? memory : file;
  }
};

class StandingStreams {
 public:
  using Config = std::shared_ptr<const StreamConfig>;

  StandingStreams() = default;
  // Counts in `all` as well, which outlives this.
  explicit StandingStreams(ReservedBytes& all) : all_(&all) {}
  StandingStreams(const StandingStreams&) = delete;

  // One that is new, or the new configuration of one that was there.
  void put(const Config& stream);
  void remove(std::string_view name);

  size_t count() const { return streams_.size(); }
  const StreamConfig* find(std::string_view name) const;
  // What those in this storage have reserved by max_bytes, together. That is what the checks have
  // admitted, so it is a number.
  int64_t reserved(StorageKind storage) const;
  // The same of all accounts. Two that reserve something at the same time may not see each other.
  int64_t reserved_by_all(StorageKind storage) const;
  // Is there a message that `subject` and a subject of another stream than `except` both take?
  // `compared` rises by what was looked at: little, but for wildcards in front.
  bool is_taken(std::string_view subject, std::string_view except, uint64_t& compared) const;
  // The names of the streams that take a message which `subject` takes. Valid until the next change.
  std::set<std::string_view> takers(std::string_view subject) const;

 private:
  // Subjects by their first tokens, wildcards as they are written. Behind kDepth tokens they lie
  // together.
  struct Node {
    std::map<std::string, std::unique_ptr<Node>, std::less<>> next;
    std::vector<std::pair<std::string_view, const StreamConfig*>> subjects;
  };
  struct Question;
  static constexpr size_t kDepth = 8;

  void count_in(const StreamConfig& stream, int64_t sign);
  void list(const StreamConfig& stream);
  static bool unlist(Node& node, std::string_view rest, size_t depth, const StreamConfig& stream);

  std::map<std::string_view, Config> streams_;  // names are those in the configs
  std::map<StorageKind, int64_t> reserved_;
  ReservedBytes* all_ = nullptr;
  Node root_;
};

}  // namespace pipit::js
