// StreamPolls: finds new messages of streams that no publish announces, because the stream copies them from another
// stream or stores them under another subject.
//
// Readers of the same subject of the same stream are a group. Every kEveryNs one reader of each group polls, and wakes
// the others if it finds a message. Beyond kGroupsAtOnce the groups take turns, and a group whose poll was
// slow rests for a multiple of that time: a subject with wildcards may have to be searched for among very many.
//
// One for each reactor, on its thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <string>

#include "server/broker/endpoint.h"

namespace pipit::http_api {

class StreamPolls {
 public:
  static constexpr int64_t kEveryNs = 200'000'000;
  static constexpr size_t kGroupsAtOnce = 100;

  // These callbacks must not call join() or leave().
  class Reader {
   public:
    // Returns false if the reader is busy; another reader then polls.
    virtual bool poll() = 0;
    virtual void wake() = 0;

   protected:
    ~Reader() = default;
  };
  struct Group {
    std::list<Reader*> readers;  // the one that polls next is the first
    int64_t asked_ns = 0, due_ns = 0;
    int64_t found_ns = 0;  // the time of the message for which they were woken last
  };
  using Groups = std::map<std::string, Group>;
  struct Member {
    Groups::iterator group;
    std::list<Reader*>::iterator reader;
  };

  // `key`: names the account, the stream and the subject. leave() follows before the reader or the reactor ends.
  Member join(Reactor& reactor, const std::string& key, Reader& reader);
  void leave(const Member& member);
  // The poll of a reader is answered. `found_ns`: the time of the message that it has found; 0: none.
  void answered(const Member& member, int64_t found_ns);

 private:
  static constexpr int64_t kRestFactor = 20, kLongestRestNs = 15'000'000'000;
  static constexpr int64_t kAnswerNs = 5'000'000'000;  // poll timeout; another reader retries

  void poll(Group& group);
  void on_timer();

  Reactor* reactor_ = nullptr;
  Groups groups_;
  std::string polled_;  // the key of the group that has polled last
  MemberTimer<StreamPolls> timer_{*this, &StreamPolls::on_timer};
};

}  // namespace pipit::http_api
