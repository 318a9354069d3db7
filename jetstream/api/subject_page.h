// SubjectPage: one page of the subjects of a stream, in order, where there may be millions. Sorts them in
// runs as they come, so that whoever asks for it can do something else in between.
#pragma once
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pipit::js {

class SubjectPage {
 public:
  using Subject = std::pair<std::string, uint64_t>;  // and how many messages it has

  // `pause` is called after each piece of work. It keeps at most `max_bytes` of subjects.
  SubjectPage(std::function<void()> pause, size_t max_bytes)
      : pause_(std::move(pause)), max_bytes_(max_bytes) {}

  // No subject comes twice.
  void add(std::string_view subject, uint64_t messages);
  uint64_t total() const { return total_; }
  // True if there were too many subjects to keep. take() returns nothing then.
  bool has_overflowed() const { return bytes_ > max_bytes_; }
  // Those from the place `from` up to `end`, as they rise. Once, after the last add().
  std::vector<Subject> take(uint64_t from, uint64_t end);

 private:
  std::function<void()> pause_;
  const size_t max_bytes_;
  uint64_t bytes_ = 0;
  std::vector<std::vector<Subject>> runs_;
  uint64_t total_ = 0;
};

}  // namespace pipit::js
