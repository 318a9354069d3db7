#include "server/parts/monitor/page_text.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

namespace pipit {

void PageText::add_items(size_t count, std::function<void(size_t item)> write) {
  size_t first = 0;
  while (first < count && text_.size() < written_once_) write(first++);
  if (first == count) return;
  const size_t offset = text_.size();
  for (size_t item = first; item < count; ++item) {
    write(item);
    listed_ += text_.size() - offset;
    text_.resize(offset);
  }
  lists_.push_back({offset, first, count - first, std::move(write)});
}

void PageText::add_items(proto::JsonWriter& json, size_t count,
                         std::function<void(proto::JsonWriter& json, size_t item)> write) {
  if (count == 0) return;
  // A writer knows the depth and whether a comma is due, so each item gets a copy of one.
  add_items(count, [at_first = json, at_others = std::optional<proto::JsonWriter>(),
                    write = std::move(write)](size_t item) mutable {
    proto::JsonWriter own = at_others && item > 0 ? *at_others : at_first;
    write(own, item);
    if (!at_others) at_others.emplace(own);
  });
  // `json` has to know that values were written.
  const size_t end = text_.size();
  json.null();
  text_.resize(end);
}

void PageText::keep(std::shared_ptr<const void> figures, size_t bytes) {
  if (lists_.empty()) return;
  kept_.push_back(std::move(figures));
  kept_bytes_ += bytes;
}

void PageText::read(Place& place, std::string& out, size_t bytes) {
  const size_t end = text_.size();
  while (out.size() < bytes) {
    List* const list = place.list < lists_.size() ? &lists_[place.list] : nullptr;
    if (const size_t left = (list == nullptr ? end : list->offset) - place.offset; left > 0) {
      const size_t taken = std::min(left, bytes - out.size());
      out.append(text_, place.offset, taken);
      place.offset += taken;
      continue;
    }
    if (list == nullptr) return;
    list->write(list->first + place.item);
    out.append(text_, end);
    text_.resize(end);
    if (++place.item == list->count) place = {place.offset, place.list + 1, 0};
  }
}

void PageText::append_to(std::string& out) {
  constexpr size_t kSuffixBytes = 16;  // lets the caller append without a reallocation
  out.reserve(out.size() + size() + kSuffixBytes);
  Place place;
  read(place, out, SIZE_MAX);
}

}  // namespace pipit
