#include "jetstream/api/subject_page.h"

#include <algorithm>
#include <queue>

namespace pipit::js {
namespace {

constexpr size_t kSubjectsOfRun = 8192;

}  // namespace

void SubjectPage::add(std::string_view subject, uint64_t messages) {
  bytes_ += sizeof(Subject) + subject.size();
  if (has_overflowed()) return runs_.clear();
  if (runs_.empty() || runs_.back().size() == kSubjectsOfRun) {
    if (!runs_.empty()) {
      std::sort(runs_.back().begin(), runs_.back().end());
      pause_();
    }
    runs_.emplace_back();
  }
  runs_.back().emplace_back(subject, messages);
  ++total_;
}

std::vector<SubjectPage::Subject> SubjectPage::take(uint64_t from, uint64_t end) {
  if (runs_.empty()) return {};
  std::sort(runs_.back().begin(), runs_.back().end());
  std::vector<size_t> next(runs_.size(), 0);  // of each run
  const auto later = [&](size_t a, size_t b) { return runs_[b][next[b]] < runs_[a][next[a]]; };
  std::priority_queue<size_t, std::vector<size_t>, decltype(later)> heads(later);
  for (size_t run = 0; run < runs_.size(); ++run) heads.push(run);
  std::vector<Subject> page;
  for (uint64_t place = 0; place < end && !heads.empty(); ++place) {
    const size_t run = heads.top();
    heads.pop();
    if (place >= from) page.push_back(std::move(runs_[run][next[run]]));
    if (++next[run] < runs_[run].size()) heads.push(run);
    if (place % kSubjectsOfRun == kSubjectsOfRun - 1) pause_();
  }
  return page;
}

}  // namespace pipit::js
