// HubStreams: which stream of the hub takes a subject of an outbox, by the hub's list of streams. Where the hub gives no
// list, the outbox learns the stream from each acknowledgement.
//
// No I/O. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace pipit {

class HubStreams {
 public:
  struct Stream {
    std::string name;
    std::vector<std::string> subjects;
    bool keeps = true;       // messages stay there under their subjects until a limit is reached
    size_t max_message = 0;  // bytes, with headers; 0: no limit
  };

  void set(std::vector<Stream> list);
  // Null: the list has none for it. Valid until set().
  const Stream* listed(std::string_view subject) const;
  // Whether the list has a stream of another name.
  bool lists_other_than(std::string_view name) const;
  // A small number for each stream, which stays. Subjects that are not known count for the first one.
  uint32_t number_of(const std::string& subject) const;
  uint32_t number_by_name(std::string_view name);
  // The stream with this number has answered a message on `subject`. True: number_of() has changed.
  bool learn(const std::string& subject, uint32_t number);

 private:
  static constexpr size_t kMostLearned = 16'384;

  std::vector<std::string> names_;  // by number
  std::vector<std::pair<Stream, uint32_t>> list_;
  std::unordered_map<std::string, uint32_t> learned_;
};

}  // namespace pipit
