// Makes the store of a server that has ended what a power cut at that moment would have left of it:
//
//   power_cut JOURNAL FOLDER SEED [no_sync]
//
// It plays the journal (disk_journal.h) to the simulated disk, cuts its power, and writes the files that survive to FOLDER.
// The journal then begins with these files. `no_sync` plants a fault: the disk ignores syncs.
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/disk_journal.h"
#include "tests/sim/sim_vfs.h"

namespace {

namespace fs = std::filesystem;
using pipit::sim::File;
using pipit::sim::SimVfs;

struct Call {
  DiskRecord record;
  std::string_view bytes;
};

void require(bool holds, const std::string& otherwise) {
  if (holds) return;
  std::fprintf(stderr, "power_cut: %s\n", otherwise.c_str());
  std::_Exit(1);
}

std::string content_of(const fs::path& path) {
  std::error_code missing;
  const uintmax_t size = fs::file_size(path, missing);
  std::string bytes(missing ? 0 : size, '\0');
  std::ifstream(path, std::ios::binary).read(bytes.data(), std::ssize(bytes));
  return bytes;
}

// Without the syncs that a later one of the same file covers: each costs the simulated disk a copy of the file.
std::vector<Call> calls_in(std::string_view journal) {
  std::vector<Call> all;
  while (!journal.empty()) {
    DiskRecord record{};
    require(journal.size() >= sizeof record, "the journal ends inside a record");
    std::memcpy(&record, journal.data(), sizeof record);
    require(journal.size() - sizeof record >= record.size, "the journal ends inside a record");
    all.push_back({record, journal.substr(sizeof record, record.size)});
    journal.remove_prefix(sizeof record + record.size);
  }
  std::vector<Call> kept;
  std::set<int32_t> synced;
  for (auto call = all.rbegin(); call != all.rend(); ++call) {
    if (call->record.call == kDiskOpen) synced.erase(call->record.file);
    if (call->record.call != kDiskSync || synced.insert(call->record.file).second)
      kept.push_back(*call);
  }
  return {kept.rbegin(), kept.rend()};
}

bool play(const Call& call, SimVfs& disk, std::shared_ptr<File>& file) {
  const uint64_t number = call.record.number;
  switch (call.record.call) {
    case kDiskOpen: {
      auto opened =
          disk.open(call.bytes, number == 1 ? SimVfs::Mode::create : SimVfs::Mode::existing);
      file = opened.ok() ? opened.value() : nullptr;
      return opened.ok();
    }
    case kDiskWrite:
      return file && write_all(*file, std::as_bytes(std::span(call.bytes)), number).ok();
    case kDiskAllocate:
      return file && file->allocate(number).ok();
    case kDiskTruncate:
      return file && file->truncate(number).ok();
    case kDiskSync:
      return file && file->sync().ok();
    case kDiskRename:
      return disk.rename(call.bytes.substr(0, number), call.bytes.substr(number)).ok();
    case kDiskRemove:
      return disk.remove(call.bytes).ok();
    case kDiskSyncNames:
      return disk.sync_names().ok();
    default:
      return false;
  }
}

// A call that the journal lacks would else look like a fault of the store.
void remove_files_after_comparing(SimVfs& disk, const fs::path& folder) {
  for (const std::string& name : disk.names())
    require(content_of(folder / name) == disk.bytes(name) && fs::remove(folder / name),
            name + " is not as the journal says");
  std::error_code missing;
  for (const auto& entry : fs::directory_iterator(folder, missing))
    require(entry.path().filename() == "lock" || entry.path().filename() == "outbox-stamp",
            entry.path().string() + " is not in the journal");
}

void write_survivors(SimVfs& disk, const fs::path& folder, const fs::path& journal_path) {
  std::ofstream journal(journal_path, std::ios::binary);
  const auto note = [&journal](DiskCall call, uint64_t number, std::string_view bytes) {
    const DiskRecord record{call, 0, number, bytes.size()};
    journal.write(reinterpret_cast<const char*>(&record), sizeof record) << bytes;
  };
  for (const std::string& name : disk.names()) {
    const std::string_view bytes = disk.bytes(name);
    const std::string_view used = bytes.substr(0, bytes.find_last_not_of('\0') + 1);
    std::ofstream(folder / name, std::ios::binary) << used;
    fs::resize_file(folder / name, bytes.size());
    note(kDiskOpen, 1, name);
    note(kDiskAllocate, bytes.size(), {});
    note(kDiskWrite, 0, used);
    note(kDiskSync, 0, {});
  }
  note(kDiskSyncNames, 0, {});
  require(journal.flush().good(), "the journal cannot be written");
}

}  // namespace

int main(int argc, char** argv) {
  require(argc == 4 || (argc == 5 && argv[4] == std::string_view("no_sync")),
          "usage: power_cut JOURNAL FOLDER SEED [no_sync]");
  SimVfs disk(std::strtoull(argv[3], nullptr, 10));
  if (argc == 5) disk.lie = SimVfs::Lie::no_sync;
  const std::string journal = content_of(argv[1]);
  std::map<int32_t, std::shared_ptr<File>> files;
  for (const Call& call : calls_in(journal))
    require(play(call, disk, files[call.record.file]), "a call of the journal fails");
  remove_files_after_comparing(disk, argv[2]);
  disk.power_cut();
  write_survivors(disk, argv[2], argv[1]);
}
