// RetainedSearch: a connection's progress in finding the retained messages for one SUBSCRIBE. A
// long search takes many reactor turns, during which the server reads nothing from the client.
//
// The client gets SUBACK, then the retained messages, then those that were published after SUBACK:
//   - Without a session, SUBACK is sent at once, and each step sends what it has found. Live messages are held until the end.
//   - With a session, live and queued messages are sent meanwhile, as they are while the session is saved. SUBACK and all
//     retained messages follow in one step, so that QueueOrder can merge them with the queue.
//
// If a message is not held, the retained one of its topic is sent ahead of it, because that value may be older.
//
// Used on the thread of its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "server/parts/mqtt/retained/retained.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

struct RetainedSearch {
  struct Part {
    std::string filter;                   // as subscribed
    std::string pattern;                  // "a/#" has one part for "a", and one for "a.>"
    std::vector<RetainedRef> found = {};  // matches that are not sent yet
  };

  int64_t subscribed_ns = 0;  // Unix time
  std::string suback;         // empty: it is sent, or the session is still being saved
  std::vector<Part> parts;
  size_t searched = 0, sent = 0;  // parts that are complete
  std::string next_subject;       // as Retained::find_some() has left it

  bool holds_live = false;
  std::vector<DueMessage> held;
  // The subjects of the retained messages in `held`. The client gets their values from there, and so in their order.
  std::set<std::string, std::less<>> held_subjects;
  // By subject, the latest retained message that was sent ahead of a live one. The search leaves it out.
  std::map<std::string, RetainedRef, std::less<>> sent_ahead;

  size_t bytes = 0;  // of `held` and `sent_ahead`, and with a session of the lists `found`
};

}  // namespace pipit::mqtt
