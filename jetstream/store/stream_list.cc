#include "jetstream/store/stream_list.h"

#include <string>

#include "jetstream/store/checkpoint.h"
#include "jetstream/store/segment_files.h"
#include "jetstream/store/segment_scan.h"
#include "jetstream/store/state.h"

namespace pipit::js::store {

Result<StreamList> read_stream_list(Vfs& vfs) {
  StreamList list;
  auto loaded = load_checkpoint(vfs);
  if (!loaded) return loaded.take_error();
  if (!loaded.value().checkpoint) return list;
  State state([](const Part&, StreamId, Patience) -> Result<std::shared_ptr<Index>> {
    return Error{Errc::io, 0, "store", "no index is read here"};
  });
  PIPIT_TRY(state.decode(loaded.value().checkpoint->body));
  for (const auto& [id, stream] : state.streams) list.streams[id] = stream->settings;
  list.was_used = state.next_stream > 1;
  // The active segment has what was created and deleted since the checkpoint.
  const Segment& active = state.active();
  auto bytes = FileWindow::open(vfs.open(SegmentFiles::data_name(active.id), Vfs::Mode::existing),
                                active.capacity);
  if (!bytes) return bytes.take_error();
  SegmentScan scan(bytes.value(), active.key);
  for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;) {
    if (found != SegmentScan::Found::record || !scan.parsed().body_good) continue;
    const Record& record = scan.parsed().record;
    if (record.kind == RecordKind::stream_put) list.was_used = true;
    if (record.kind == RecordKind::stream_drop) list.streams.erase(record.stream);
    StreamSettings settings;
    if (record.kind == RecordKind::stream_put && decode_settings(record.payload, settings))
      list.streams[record.stream] = std::move(settings);
  }
  PIPIT_TRY(bytes.value().status());
  return list;
}

}  // namespace pipit::js::store
