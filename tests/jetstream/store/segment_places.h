// Where the batches and records of a segment begin, for tests that damage them.
#pragma once
#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

#include "jetstream/store/records/segment_scan.h"

namespace pipit::js::store {

struct SegmentPlaces {
  std::vector<size_t> batches, records;

  // Requires: a record begins at or before `offset`.
  size_t record_around(size_t offset) const {
    return std::ranges::upper_bound(records, offset)[-1];
  }
};

inline SegmentPlaces places_in(std::string_view segment) {
  SegmentPlaces places;
  SegmentHeader header;
  if (read_segment_header(bytes_of(segment), header) != SegmentVerdict::good) return places;
  FileWindow window(bytes_of(segment));
  SegmentScan scan(window, header.format);
  for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;) {
    const auto offset = static_cast<size_t>(scan.offset());
    if (found == SegmentScan::Found::batch) places.batches.push_back(offset);
    if (found == SegmentScan::Found::record) places.records.push_back(offset);
  }
  return places;
}

}  // namespace pipit::js::store
