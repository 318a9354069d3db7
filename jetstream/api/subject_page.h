// One page of the sorted subjects of a stream, which may have millions, found within a given amount of memory.
#pragma once
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pipit/result.h"

namespace pipit::js {

struct SubjectPage {
  using Subject = std::pair<std::string, uint64_t>;  // with its message count
  using Visit = std::function<void(std::string_view subject, uint64_t messages)>;
  // Visits each subject once, in any order.
  using List = std::function<Result<void>(const Visit&)>;

  std::vector<Subject> subjects;
  uint64_t total = 0;     // the number of subjects on all pages
  bool is_short = false;  // more were asked for and exist, but did not fit
};

// Returns up to `count` subjects, without the first `offset`. They and their text in an answer take about `max_bytes` at
// most, but a page before the end has at least one subject. `list` is called again each time that the subjects before the
// page fill that memory; its error is returned. `pause` is called after each piece of work.
Result<SubjectPage> find_subject_page(const SubjectPage::List& list, uint64_t offset,
                                      uint64_t count, uint64_t max_bytes,
                                      const std::function<void()>& pause);

}  // namespace pipit::js
