// DirectGet: what a stream answers to $JS.API.DIRECT.GET.<stream>, and with a subject behind it:
// raw messages, by whoever has them. Subscribed as a queue group, so that a mirror may answer for
// its origin. One for each stream, on its home reactor. ADR-31.
//
// Order. A get finds what was published before it: where that is still on its way to the disk and
// would change the answer, the get waits for that one commit, and so does what its client asks for
// behind it.
#pragma once
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "jetstream/formats/api_types.h"
#include "jetstream/runtime/host.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/store/store.h"

namespace pipit::js {

class Shard;
class Stream;

class DirectGet final : public Receiver {
 public:
  DirectGet(Shard& shard, Stream& stream) : shard_(shard), stream_(stream) {}

  // Answers as this setup says: if it has allow_direct, by its own name. Null: not at all.
  void follow(SetupRef setup);
  // A mirror is near enough to its origin, which has direct gets: it answers by that name, too.
  // Empty: it does not, or no more.
  void answer_for(std::string_view origin);

  bool receive(const HostMessage& message) override;
  // [Stream] What was under way up to this ticket can be read, or is not there.
  void committed(store::Ticket ticket);

 private:
  struct Held {
    store::Ticket ticket = 0;  // 0: it only waits behind others
    uint64_t from = 0;
    std::string subject, reply, headers, payload;
    size_t weight() const {
      return subject.size() + reply.size() + headers.size() + payload.size();
    }
  };

  void listen();
  void get(const HostMessage& message);
  // False: it has to wait for the messages under way, if there are any.
  bool answer(const HostMessage& message, bool any_under_way);
  bool hold(const HostMessage& message, store::Ticket ticket);
  void refuse(std::string_view reply, std::string_view status);

  Shard& shard_;
  Stream& stream_;
  SetupRef setup_;
  std::string origin_;
  std::vector<std::pair<std::string, Host::Subscription>> subscriptions_;
  std::deque<Held> held_;
  std::unordered_map<uint64_t, size_t> holds_of_;  // how many, by client
  store::Ticket awaited_ = 0;  // the latest that the stream was asked to tell of
};

}  // namespace pipit::js
