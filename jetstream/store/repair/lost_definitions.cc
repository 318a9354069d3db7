#include "jetstream/store/repair/lost_definitions.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "jetstream/store/log/segment_files.h"
#include "jetstream/store/records/segment_scan.h"
#include "jetstream/store/state/state.h"

namespace pipit::js::store {
namespace {

// The name is empty if no file has a definition.
Definition find_definition(Vfs& vfs, StreamId id) {
  Definition newest;
  auto names = vfs.list();
  if (!names) return newest;
  std::ranges::sort(names.value());  // by the ids of their segments
  for (const std::string& name : names.value()) {
    if (!name.ends_with(".seg") && !name.ends_with(SegmentFiles::kDamagedSuffix)) continue;
    auto bytes = FileWindow::open(vfs.open(name, Vfs::Mode::existing), ~uint64_t{0});
    SegmentHeader header;
    if (!bytes ||
        read_segment_header(bytes.value().at(0, kSegmentHeader), header) != SegmentVerdict::good)
      continue;
    SegmentScan scan(bytes.value(), header.format);
    for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;) {
      const Record& record = scan.parsed().record;
      if (found == SegmentScan::Found::record && record.kind == RecordKind::stream_put &&
          record.stream == id && decode_settings(record.payload, newest.settings))
        newest.name = record.subject;
    }
  }
  return newest;
}

}  // namespace

bool define_again(Vfs& vfs, const State& state, Stream& stream, const MakeDefinition& make) {
  const auto is_free = [&state](const std::string& name) {
    return !name.empty() && std::ranges::none_of(state.streams, [&name](const auto& each) {
      return each.second->name == name;
    });
  };
  Definition definition = find_definition(vfs, stream.id);
  if (!is_free(definition.name) && make) definition = make(stream.id, definition.name);
  if (!is_free(definition.name)) return false;
  stream.name = std::move(definition.name);
  stream.settings = std::move(definition.settings);
  return true;
}

}  // namespace pipit::js::store
