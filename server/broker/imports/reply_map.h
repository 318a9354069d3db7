// ReplyMap: the unanswered requests that have crossed an account boundary. The service gets a
// generated reply subject, "_R_.<6>.<6>", which identifies the reactor and replaces the requester's
// reply subject.
//
// Each reactor has one map, for the requests published there. A lock guards it, because a reply can
// arrive on any reactor. The map drops a request when it times out, and an import's oldest request
// beyond kMaxOfImport. If `memory_limit` prevents growth, the import with the most requests drops
// its oldest.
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

// A request that is sampled for latency tracking.
struct LatencySample {
  int64_t wall_ns = 0, since_ns = 0;  // when it was sent: Unix time, and monotonic
  int64_t rtt_ns = 0;                 // of the requester
  std::string requestor, headers;     // JSON
};

class ReplyMap {
 public:
  static constexpr size_t kMaxOfImport = 65536;
  static constexpr std::string_view kPrefix = "_R_.";

  struct Expected {
    Account* service = nullptr;  // where the answer is published
    Account* asker = nullptr;    // the requester's account
    std::string reply;           // in that account
    std::string subject;         // of the request, in that account
    std::shared_ptr<const ServiceRoute> route;
    std::unique_ptr<LatencySample> sample;  // null: not measured
  };
  struct Asked {
    std::string subject, reply;
  };

  // `random` generates root(), so that other servers cannot guess it.
  ReplyMap(uint16_t reactor, Random& random, std::shared_ptr<MemoryOwner> owner);

  // What all reply subjects of this reactor begin with: "_R_.<6>.". Another server needs interest in it to answer.
  const std::string& root() const { return root_; }

  // Returns the reactor that generated this reply subject, or nothing for any other subject.
  static std::optional<uint16_t> reactor_of(std::string_view reply);
  // The timeout for a reply, counted from the request or the previous reply.
  static int64_t threshold_ns(const ServiceRoute& route);
  // [its reactor] Registers a request, and returns its generated reply subject.
  std::string add(Expected expected, Random& random, int64_t now_ns);
  // [any thread] Looks up a reply that was published to `reply` in `service`. Returns nothing if no
  // request expects it. `last` removes the request. Only the first reply carries `sample`.
  std::optional<Expected> answered(std::string_view reply, const Account& service, bool last,
                                   int64_t now_ns);
  // [any thread] Returns where answered() would forward the reply, without changing the map.
  std::optional<std::pair<Account*, std::string>> way_back(std::string_view reply,
                                                           const Account& service) const;
  // [any thread] Removes a request that will get no reply.
  std::optional<Expected> forget(std::string_view reply);
  // [its reactor] Removes a request that found no responder, and returns the original requester's
  // subjects, if this map generated `reply`.
  std::optional<Asked> asked(std::string_view reply);
  // [its reactor] True if a sampled request is waiting.
  bool measures() const { return measured_.load(std::memory_order_relaxed) != 0; }
  // [its reactor] Removes and returns the sampled requests whose reply subject in `account` matches
  // `pattern`, and has no subscriber left.
  std::vector<Expected> abandoned(const Account& account, std::string_view pattern,
                                  const std::function<bool(const std::string& reply)>& is_heard);
  // [its reactor] Removes and returns the requests that have timed out.
  std::vector<Expected> expired(int64_t now_ns);
  // [its reactor] When to call expired(); nothing if the map is empty.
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
  std::unordered_map<std::string_view, Entries::iterator> by_reply_;  // keys view the entries
};

}  // namespace pipit
