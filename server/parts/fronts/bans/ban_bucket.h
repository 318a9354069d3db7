// BanBucket: the requests of a front to the hub's bucket PIPIT_BANS, and the form of its entries.
//
//   ban.ID      {"until":NS,"changed":NS,"keep":NS,"reason":"Spam"}    ID is the identity as base64url; see Ban
//   logout.ID   {"changed":NS}
//   logout      the same for all users of the account: see BanTable::log_out()
//
// Use it on the front's reactor, outside of deliveries. Callbacks come there later, unless the front closes.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"
#include "protocol/jetstream/api_requests.h"
#include "server/auth/bans/ban.h"
#include "server/broker/own_streams.h"
#include "server/parts/fronts/front.h"

namespace pipit::fronts {

class BanBucket {
 public:
  static constexpr std::string_view kStream = kBanStream;
  static constexpr size_t kMaxEntries = 100'000;
  static constexpr int64_t kAnswerNs = 5 * kNsPerSecond;

  // The body of the hub's answer. Errc::timeout: there was none, so the request may have an effect yet. After any other
  // error it has none.
  using Answered = JsApiClient::Replied;

  struct Stored {
    uint64_t seq = 0;
    Ban ban = {};
  };

  explicit BanBucket(Front& front) : front_(front) {}

  // Returns nullopt if the subject is not a ban or logout key. A malformed value gives an empty
  // Ban.
  static std::optional<BanEntry> read_entry(std::string_view subject, std::string_view value);

  void ask(const js::api::Request& request, Answered answered) const;
  // With as many replicas as the streams of `history` have.
  void create(Answered answered) const;
  // A missing key has the sequence 0, and an empty Ban.
  void get(const BanKey& key, std::function<void(const Result<Stored>&)> answered) const;
  // Fails with Errc::conflict unless `expected_seq` is the key's current sequence.
  void put(const BanEntry& entry, uint64_t expected_seq, Answered answered) const;
  // Removes the value with the sequence `seq`, and no later one.
  void purge(const BanKey& key, uint64_t seq, Answered answered) const;

 private:
  void send(const std::string& subject, std::string_view headers, std::string_view body,
            Answered answered) const;
  void count_replicas(std::vector<std::string> streams, int64_t most, Answered answered) const;
  void create_with(int64_t replicas, Answered answered) const;

  Front& front_;
};

}  // namespace pipit::fronts
