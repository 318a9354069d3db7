#include "server/parts/jetstream/import/import_record.h"

#include <algorithm>
#include <cstddef>
#include <fstream>
#include <set>
#include <span>
#include <string_view>

#include "jetstream/store/disk/disk_vfs.h"
#include "jetstream/store/vfs.h"
#include "protocol/sha256.h"
#include "transport/platform/file.h"

namespace pipit {
namespace {

constexpr const char* kRecordName = "imported";
constexpr const char* kFreshRecordName = "imported.new";
constexpr size_t kRecordLine = 65;  // a digest in hexadecimal digits, and the end of the line
constexpr size_t kRecordMost = 64u << 20;

// Returns how many trailing bytes identify the file's contents. 0: ignore the file, because
// nats-server rewrites it without a change.
std::streamoff significant_tail(std::string_view name) {
  if (name.ends_with(".blk")) return 8;  // the checksum of its last record
  return name.ends_with("meta.inf") || name.ends_with("o.dat") ? 1 << 20 : 0;
}

// Returns the stream's line for the record, or an empty string if a file is unreadable.
std::string record_line(const NatsStream& stream) {
  if (!stream.fault.empty()) return {};
  proto::Sha256 digest;
  digest.add(stream.full_name());
  for (const std::string& name : files_of_stream(stream.path)) {
    const std::streamoff most = significant_tail(name);
    if (most == 0) continue;
    std::ifstream file(stream.path + '/' + name, std::ios::binary | std::ios::ate);
    const auto size = static_cast<std::streamoff>(file.tellg());
    if (size < 0) return {};
    std::string tail(static_cast<size_t>(std::min(size, most)), '\0');
    if (!file.seekg(size - std::ssize(tail)).read(tail.data(), std::ssize(tail))) return {};
    digest.add('\n' + name + ' ' + std::to_string(size) + ' ');
    digest.add(tail);
  }
  return proto::hex(digest.finish()) + '\n';
}

Result<void> write_fresh_record(js::store::Vfs& folder, const std::string& record) {
  auto opened = folder.open(kFreshRecordName, js::store::Vfs::Mode::create);
  if (!opened) return opened.take_error();
  js::store::File& file = *opened.value();
  PIPIT_TRY(file.truncate(0));
  PIPIT_TRY(js::store::write_all(file, std::as_bytes(std::span(record)), 0));
  return file.sync();
}

}  // namespace

Result<void> write_import_record(const std::string& store, const std::vector<NatsStream>& streams) {
  std::string record;
  for (const NatsStream& stream : streams) record += record_line(stream);
  // Unlike net::replace_file(), a DiskVfs gives root's files to the service that owns the store.
  auto opened = js::store::DiskVfs::open_unlocked(store);
  if (!opened) return opened.take_error();
  js::store::Vfs& folder = *opened.value();
  Result<void> done = write_fresh_record(folder, record);
  if (done) done = folder.rename(kFreshRecordName, kRecordName);
  if (done) return folder.sync_names();
  (void)folder.remove(kFreshRecordName);
  return done;
}

std::optional<std::vector<std::string>> changed_since_import(
    const std::string& store, const std::vector<NatsStream>& streams) {
  const auto record = net::read_file(store + '/' + kRecordName, kRecordMost);
  if (!record) return std::nullopt;
  std::set<std::string_view> imported;
  for (size_t at = 0; at < record.value().size(); at += kRecordLine)
    imported.insert(std::string_view(record.value()).substr(at, kRecordLine));
  std::vector<std::string> changed;
  for (const NatsStream& stream : streams)
    if (const std::string line = record_line(stream); !line.empty() && !imported.contains(line))
      changed.push_back(stream.full_name());
  return changed;
}

}  // namespace pipit
