#include "jetstream/api/subject_page.h"

#include <algorithm>
#include <cstddef>
#include <optional>

#include "protocol/to_size.h"

namespace pipit::js {
namespace {

constexpr uint64_t kSubjectsBetweenPauses = 8192;

// The vector and the answer double when they grow, and the answer is copied when it is sent.
uint64_t bytes_in_page(std::string_view subject) {
  return 2 * sizeof(SubjectPage::Subject) + 4 * subject.size();
}

// Returns the first subjects after `after`, sorted.
Result<SubjectPage> first_subjects(const SubjectPage::List& list, std::string_view after,
                                   uint64_t count, uint64_t max_bytes,
                                   const std::function<void()>& pause) {
  SubjectPage page;
  std::vector<SubjectPage::Subject>& heap = page.subjects;
  std::optional<std::string> end;  // the first subject that was left out
  uint64_t bytes = 0;
  PIPIT_TRY(list([&](std::string_view subject, uint64_t messages) {
    if (++page.total % kSubjectsBetweenPauses == 0) pause();
    if (subject <= after || (end && subject >= *end)) return;
    heap.emplace_back(subject, messages);
    std::push_heap(heap.begin(), heap.end());
    bytes += bytes_in_page(subject);
    while (heap.size() > count || (heap.size() > 1 && bytes > max_bytes)) {
      std::pop_heap(heap.begin(), heap.end());
      bytes -= bytes_in_page(heap.back().first);
      end = std::move(heap.back().first);
      heap.pop_back();
    }
  }));
  page.is_short = end && heap.size() < count;
  for (auto last = heap.end(); last != heap.begin(); --last) {
    std::pop_heap(heap.begin(), last);
    if (static_cast<uint64_t>(last - heap.begin()) % kSubjectsBetweenPauses == 0) pause();
  }
  return page;
}

}  // namespace

Result<SubjectPage> find_subject_page(const SubjectPage::List& list, uint64_t offset,
                                      uint64_t count, uint64_t max_bytes,
                                      const std::function<void()>& pause) {
  for (std::string after;;) {
    auto found = first_subjects(list, after, offset + count, max_bytes, pause);
    if (!found || offset == 0) return found;
    std::vector<SubjectPage::Subject>& subjects = found.value().subjects;
    const size_t skipped = to_size(std::min<uint64_t>(offset, subjects.size()));
    if (!found.value().is_short) {
      subjects.erase(subjects.begin(), subjects.begin() + static_cast<std::ptrdiff_t>(skipped));
      return found;
    }
    after = std::move(subjects[skipped - 1].first);
    offset -= skipped;
  }
}

}  // namespace pipit::js
