// ReplyMap: requests that crossed the border of an account, until they are answered. The service
// is given a reply subject of its own, "_R_.<6>.<6>", which names the reactor and stands for what the
// asker gave.
//
// One a reactor, for requests that were published there. An answer may come on any other, so a lock
// guards it. What is not answered in time is forgotten, and so is the oldest of an import beyond
// kMaxOfImport. While the map may not grow under `memory_limit`, the import with the most requests forgets its oldest.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/accounts/import.h"
#include "server/buffers/budget/memory_owner.h"
#include "server/crypto/identity.h"

namespace pipit {

struct Account;

// A request whose service is measured.
struct LatencySample {
  int64_t wall_ns = 0, since_ns = 0;  // when it was sent: Unix time, and monotonic
  int64_t rtt_ns = 0;                 // of who asks
  std::string requestor, headers;     // JSON
};

class ReplyMap {
 public:
  static constexpr size_t kMaxOfImport = 65536;
  static constexpr std::string_view kPrefix = "_R_.";

  struct Expected {
    Account* service = nullptr;  // where the answer is published
    Account* asker = nullptr;    // where it goes on
    std::string reply;           // there
    std::string subject;         // of the request, there
    std::shared_ptr<const ServiceRoute> route;
    std::unique_ptr<LatencySample> sample;  // null: not measured
  };
  struct Asked {
    std::string subject, reply;
  };

  // `random` makes root(), which other servers cannot guess.
  ReplyMap(uint16_t reactor, Random& random, std::shared_ptr<MemoryOwner> owner);

  // What all reply subjects of this reactor begin with: "_R_.<6>.". Another server needs interest in it to answer.
  const std::string& root() const { return root_; }

  // On which reactor such a reply subject was made; nothing: it is none.
  static std::optional<uint16_t> reactor_of(std::string_view reply);
  // How long after the request, or the answer before, one may come.
  static int64_t threshold_ns(const ServiceRoute& route);
  // [its reactor] The reply subject that stands for it.
  std::string add(Expected expected, Random& random, int64_t now_ns);
  // [any thread] An answer was published to `reply` in `service`. Nothing: nobody waits for it. With
  // `last` no other may follow. `sample` is with the first answer only.
  std::optional<Expected> answered(std::string_view reply, const Account& service, bool last,
                                   int64_t now_ns);
  // [any thread] The account and the subject to which answered() would send it on. It changes nothing.
  std::optional<std::pair<Account*, std::string>> way_back(std::string_view reply,
                                                           const Account& service) const;
  // [any thread] Nobody will answer.
  std::optional<Expected> forget(std::string_view reply);
  // [its reactor] What the first asker of a request that nobody took had said, if `reply` was made
  // here. Forgets it.
  std::optional<Asked> asked(std::string_view reply);
  // [its reactor] Whether a request waits whose service is measured.
  bool measures() const { return measured_.load(std::memory_order_relaxed) != 0; }
  // [its reactor] Takes out those of them whose asker listened in `account` to `pattern`, and nobody
  // does any more.
  std::vector<Expected> abandoned(const Account& account, std::string_view pattern,
                                  const std::function<bool(const std::string& reply)>& is_heard);
  // [its reactor] Takes out what is too late.
  std::vector<Expected> expired(int64_t now_ns);
  // [its reactor] When to call expired(); nothing: there is nothing.
  std::optional<int64_t> next_deadline_ns() const;

 private:
  struct Entry {
    std::string reply;
    int64_t since_ns;
    Expected expected;
    size_t bytes;  // as charged
  };
  using Entries = std::list<Entry>;  // of one import: the oldest first

  Expected take(Entries::iterator entry);
  void drop_oldest(Entries& entries);
  void make_room(size_t bytes);

  const std::string root_;
  std::atomic<size_t> measured_{0};
  mutable std::mutex mutex_;
  MemoryCharge charge_;
  std::unordered_map<const ServiceRoute*, Entries> by_route_;
  std::unordered_map<std::string_view, Entries::iterator> by_reply_;  // texts lie in the entries
};

}  // namespace pipit
