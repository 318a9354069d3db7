#include "jetstream/transfer/backup_reader.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <string>

#include "jetstream/archive/archive_entries.h"
#include "jetstream/archive/s2_stream.h"
#include "jetstream/archive/tar_reader.h"
#include "jetstream/config/stream_config_json.h"
#include "jetstream/transfer/archived_state.h"
#include "jetstream/transfer/stream_files.h"
#include "protocol/to_size.h"

namespace pipit::js {
namespace {

using archive::archive_fault;

constexpr uint64_t kMessageMost = 64u << 20;    // as large as max_payload may be
constexpr uint64_t kConsumerMost = 128u << 20;  // with a million messages pending

// A source that first returns the bytes that were read ahead.
class Replayed final : public archive::ByteSource {
 public:
  Replayed(std::string begin, archive::ByteSource& rest) : begin_(std::move(begin)), rest_(rest) {}

  Result<size_t> read(char* out, size_t size) override {
    if (at_ == begin_.size()) return rest_.read(out, size);
    const size_t part = std::min(size, begin_.size() - at_);
    std::memcpy(out, begin_.data() + at_, part);
    at_ += part;
    return part;
  }

 private:
  const std::string begin_;
  size_t at_ = 0;
  archive::ByteSource& rest_;
};

class EntriesOfBackup {
 public:
  EntriesOfBackup(archive::ByteSource& from, RestoreSink& to) : entries_(from), to_(to) {}

  Result<void> read() {
    PIPIT_TRY(next(kConsumerMost));
    if (head_.name != "state.json") return archive_fault("the state of the stream is missing");
    const auto state = read_archived_state(body_);
    if (!state) return state.error();
    if (state.value().created_ns != 0) to_.created(state.value().created_ns);
    if (state.value().is_moved) to_.moved();
    // A source without a position continues at this time. Pipit's own backups, which say when the stream was created, lack
    // the positions that it had, so their sources copy again.
    if (state.value().is_moved || state.value().created_ns == 0)
      to_.ended(state.value().last_seq, state.value().last_ts_ns);
    // The first sequence of a stream that has no message.
    if (state.value().first_seq > 1) PIPIT_TRY(to_.reaches(state.value().first_seq - 1));
    for (uint64_t left = state.value().consumers; left > 0; --left) PIPIT_TRY(read_consumer());
    for (;;) {
      PIPIT_TRY(next(kMessageMost));
      if (head_.seq == 0) break;
      const std::string_view body = body_;
      const size_t header_size = to_size(head_.header_size);
      PIPIT_TRY(to_.message({head_.seq, head_.time_ns, head_.name, body.substr(0, header_size),
                             body.substr(header_size)}));
    }
    if (!head_.name.empty() || head_.time_ns != 0 || !body_.empty())
      return archive_fault("an entry that should be a message has no sequence");
    return to_.reaches(state.value().last_seq);
  }

 private:
  // Reads the next entry and its body. Fails if there is none.
  Result<void> next(uint64_t most) {
    auto head = entries_.next();
    if (!head) return head.take_error();
    if (!head.value()) return archive_fault("the backup is truncated");
    head_ = std::move(*head.value());
    return entries_.read_body(body_, most);
  }

  Result<void> read_consumer() {
    constexpr std::string_view kFolder = "consumers/";
    PIPIT_TRY(next(kConsumerMost));
    if (!head_.name.starts_with(kFolder)) return archive_fault("a consumer is missing");
    auto consumer =
        read_archived_consumer(std::string_view(head_.name).substr(kFolder.size()), body_);
    if (!consumer) return consumer.take_error();
    return to_.consumer(std::move(consumer).value());
  }

  archive::EntryReader entries_;
  RestoreSink& to_;
  archive::EntryHead head_;
  std::string body_;
};

// The format before 2.15: the files of a stream, its definition first.
Result<void> read_files(archive::ByteSource& from, RestoreSink& to) {
  archive::TarReader files(from);
  archive::TarFile file;
  const auto first = files.next(file, archive::kBlockMost);
  if (!first) return first.error();
  const auto definition = first.value() && file.name == "meta.inf"
                              ? read_stored_stream(file.content)
                              : std::optional<StoredStream>();
  if (!definition) return archive_fault("the definition of the stream is missing");
  to.created(definition->created.unix_ns());
  StreamFiles stream(to, definition->config.name, StreamFiles::Damage::refuse);
  for (;;) {
    const auto more = files.next(file, archive::kBlockMost);
    if (!more) return more.error();
    if (!more.value()) return stream.end();
    // This file means that the server failed while it wrote the backup.
    if (file.name == "errors.txt")
      return archive_fault("the backup is incomplete: " + file.content);
    PIPIT_TRY(stream.take(file.name, std::move(file.content)));
  }
}

}  // namespace

Result<void> read_backup(archive::ByteSource& from, RestoreSink& to) {
  archive::S2Reader plain(from);
  std::string begin(archive::kArchiveMagic.size(), '\0');
  const auto have = archive::read_all(plain, begin.data(), begin.size());
  if (!have) return have.error();
  begin.resize(have.value());
  if (begin.empty()) return archive_fault("the backup is empty");
  const bool is_new = begin == archive::kArchiveMagic;
  Replayed all(std::move(begin), plain);
  if (is_new) return EntriesOfBackup(all, to).read();
  return read_files(all, to);
}

}  // namespace pipit::js
