// FrontStatus: a front-end server's state for health, metrics and the monitoring page.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

namespace pipit::fronts {

enum class Line : uint8_t {
  down,     // there is no link to the hub: nothing that is sent arrives
  stalled,  // the hub has not answered for a heartbeat: what is sent may arrive later
  up,
};

// A problem of the front-end server, which is logged when it begins.
struct Trouble {
  std::string text;                  // one sentence, without numbers or a full stop
  std::string more = {}, todo = {};  // sentences: the details, and what to do about it
  bool fails_health = false;         // /healthz returns 503, to keep browsers away
  bool is_usual = false;             // normal at a first start, so it is not logged
};

// The copy of one stream of the hub.
struct CopyStatus {
  std::string stream;
  uint64_t lag = 0;          // sequences that the hub had and the copy lacks
  int64_t compared_ns = 0;   // Unix time at which the hub last reported its state; 0: never
  bool is_complete = false;  // the initial copy has finished
};

struct OtherFront {
  std::string name, run;
  uint64_t revision = 0, lag = 0;
  int64_t bucket = 0;
  int64_t heard_ns = 0;  // monotonic
  bool is_alive = true;
  // True if a later run with the same name has started. This run then counts as dead.
  bool is_replaced = false;
};

struct FrontStatus {
  std::string account, name;
  Line line = Line::down;
  uint64_t revision = 0;  // of the bucket of bans
  uint64_t bans_lag = 0;  // entries of that bucket that are not in force yet
  std::vector<CopyStatus> copies = {};
  std::vector<OtherFront> others = {};  // excludes replaced servers
  std::vector<Trouble> troubles = {};

  uint64_t lag() const {
    uint64_t sum = bans_lag;
    for (const CopyStatus& copy : copies) sum += copy.lag;
    return sum;
  }
};

}  // namespace pipit::fronts
