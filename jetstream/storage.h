// Storage: what all accounts of a server keep their streams in. One store on disk for all of them, so
// that one sync is for whoever publishes, and one in memory. A stream is called "ACCOUNT NAME" there:
// those of an account that has no JetStream stay as they are until it has it again.
//
// Order.   open(); add() whoever uses it; end_thread() before any of them goes.
// Threads. As marked.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/config/account_room.h"
#include "jetstream/config/settings.h"
#include "jetstream/config/stores.h"
#include "jetstream/runtime/worker_pool.h"
#include "jetstream/store/disk_activity.h"
#include "jetstream/store/disk_vfs.h"
#include "jetstream/store/file_store.h"
#include "jetstream/store/folder_size.h"
#include "jetstream/store/memory_store.h"
#include "jetstream/store/store_thread.h"
#include "jetstream/stream/js_clock.h"
#include "jetstream/stream/open_batches.h"
#include "jetstream/stream/progress.h"

namespace pipit::js {

// A user of the storage, told about commits and losses. [store thread]
class StorageUser {
 public:
  virtual ~StorageUser() = default;
  // More is written, or durable, since it expected that.
  virtual void more_is_safe() = 0;
  virtual void failed(store::Ticket from, store::Ticket through, const Error& error) = 0;
  // Damage took messages of this stream, which may be another's.
  virtual void lost(store::StreamId stream, store::SequenceRange range) = 0;
};

class Storage final : public store::StoreListener {
 public:
  // The limits of an account on disk and in memory.
  struct Rooms {
    AccountRoom file, memory;
  };

  // The threads that all accounts share, by what they do: a request may wait long for a disk, and a read must not wait
  // for requests.
  struct Pools {
    explicit Pools(const std::function<void(const std::string&)>& complain)
        : requests(8, complain), reads(4, complain), followers(2, complain), changes(1, complain) {}
    WorkerPool requests;
    WorkerPool reads;
    WorkerPool followers;  // mirrors and sources
    WorkerPool changes;    // accounts that get or lose JetStream, which waits for `requests`
  };

  // The folder of the store's files, by Settings::folder.
  static std::string store_folder(const std::string& folder) { return folder + "/pipit"; }
  // `settings` without an account. On failure nothing is left behind but what the store has recovered.
  static Result<std::unique_ptr<Storage>> open(Settings settings);
  ~Storage() override;

  // Constant; limits that were left to the server are filled in.
  const Settings& settings() const { return settings_; }
  JsClock& clock() { return clock_; }
  Stores& stores() { return *stores_; }
  ServerBatches& batches() { return batches_; }
  const store::DiskActivity& disk_activity() const { return disk_activity_; }
  Pools& pools() { return pools_; }
  // [any thread] The same ones for the same account; they stay.
  Rooms& rooms(const std::string& account);

  // How far the store on disk is.
  const Commits& commits() const { return commits_; }
  // [any thread] It stays until remove() or end_thread().
  void add(StorageUser& user);
  // [any thread, not in a call of a StorageUser] Returns when no call of `user` runs any more; none follows.
  void remove(StorageUser& user);
  // [any thread] It is told once, of the next commit. So those who wait for nothing cost a commit nothing,
  // however many they are. Whoever looks at commits() behind this misses none.
  void expect(StorageUser& user);
  // Writes and closes the store. Nobody hears of anything any more.
  void end_thread() { store_thread_.reset(); }

  // [any thread] Why messages cannot be stored now; nullopt: the last write succeeded.
  std::optional<Error> fault() const { return file_->fault(); }
  std::optional<Error> erase_fault() const { return file_->erase_fault(); }
  // [any thread] DamageLog::recent(), without streams that were deleted since.
  std::vector<DamageLog::Entry> damage(int64_t now_ns, int64_t span_ns) const;
  const store::CommitCounts& commit_counts() const { return file_->counts(); }
  // [any thread that may wait for the disk] The size of all files of the store, as measured recently.
  uint64_t folder_bytes() const;
  // [the same] Names the files that a start has set aside, and that still wait for a repair. Empty: there are none.
  std::string files_set_aside() const;
  std::string repair_command() const;
  uint64_t lost_messages() const;  // that damage took, of all streams that there are

  // StoreListener
  void written(store::Ticket through) override;
  void durable(store::Ticket through) override;
  void failed(store::Ticket from, store::Ticket through, const Error& error) override;
  void lost(store::StreamId stream, store::SequenceRange range) override;
  void displaced(const Error* why) override;
  void writable_again() override;

 private:
  explicit Storage(Settings settings)
      : settings_(std::move(settings)), pools_([this](const std::string& line) {
          settings_.log(Settings::Say::error, "JetStream: " + line);
        }) {}
  Result<void> open_vfs();
  Result<void> open_store();
  void tell_recovery() const;
  void write_state_again();
  void start_clock();
  void tell_commit();
  void find_limit();

  Settings settings_;
  Pools pools_;
  store::SystemClock system_clock_;
  JsClock clock_{system_clock_};
  ServerBatches batches_;
  std::mutex rooms_mutex_;
  std::map<std::string, Rooms> rooms_;  // outlive the stores
  Commits commits_;
  std::mutex users_mutex_;  // of what follows
  std::vector<StorageUser*> users_, expecting_;
  std::mutex telling_mutex_;  // of `told_`; locked before the other one
  std::vector<StorageUser*> told_;
  store::DiskActivity disk_activity_;
  std::unique_ptr<store::Vfs> vfs_;
  mutable store::FolderSize folder_size_;
  std::unique_ptr<store::FileStore> file_;
  std::unique_ptr<store::MemoryStore> memory_;
  std::unique_ptr<Stores> stores_;
  std::unique_ptr<store::StoreThread> store_thread_;  // the first to end: it reports to all others
};

}  // namespace pipit::js
