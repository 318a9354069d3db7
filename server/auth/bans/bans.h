// Bans: answers the requests of moderators, keeps their bans and logouts in a file, and ends the connections concerned.
//
//   $PIPIT.BAN     {"identity": "ben", "duration": "10m"}
//   $PIPIT.UNBAN   {"identity": "ben"}
//   $PIPIT.LOGOUT  {"identity": "ben"}
//   $PIPIT.BANS    {"offset": 0}, or nothing
//
// The moderator's endpoint passes a request to Bans instead of routing it, and only that endpoint gets the answer. A
// worker thread writes the file. A change applies only after it is on the disk.
//
// One for each Broker. It outlives the reactors, and Logins outlives it. Any thread, except where BanService says otherwise.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"
#include "server/auth/bans/ban_table.h"
#include "server/broker/extensions.h"
#include "server/buffers/memory/ledger.h"
#include "transport/worker_pool.h"

namespace pipit {

struct Broker;

class Bans final : public BanService {
 public:
  static constexpr size_t kMaxWaiting = 10'000;  // requests, of all accounts
  static constexpr size_t kMaxIdentityBytes = 1024, kMaxRequestBytes = 8192;
  static constexpr size_t kPageSize = 256;  // bans in one answer

  explicit Bans(Broker& broker);
  ~Bans() override;

  // Reads the file, and sets Broker::bans if the options name one. Call it before the reactors run.
  Result<void> open();
  // Waits for a running write, and drops the requests that are not answered yet. Call it before the reactors are destroyed.
  void stop() { worker_.stop(); }

  // BanService
  Taken take_request(Endpoint& client, const proto::Message& message) override;
  std::string login_refusal(std::string_view account, std::string_view identity,
                            std::optional<int64_t> issued_ns) const override;

 private:
  struct Change;

  std::shared_ptr<const BanTable> table() const;
  std::string list(std::string_view account, uint64_t offset) const;
  // False: it is refused, and has the error.
  bool enqueue(Change& change);
  // These two need mutex_.
  MemoryCharge& charge_of(const std::string& account);
  void count_memory(const std::map<std::string, size_t>& of_table);
  // [worker_]
  void commit_due();
  void end_connections(const std::vector<Change>& changes);
  void send_answer(const Change& change);

  Broker& broker_;
  std::string path_;
  mutable std::mutex mutex_;  // of table_, waiting_, and the next two
  std::shared_ptr<const BanTable> table_;
  std::vector<Change> waiting_;
  std::map<std::string, MemoryCharge>
      charges_;  // of the entries and waiting changes of each account
  size_t table_bytes_ = 0;
  net::WorkerPool worker_;
};

}  // namespace pipit
