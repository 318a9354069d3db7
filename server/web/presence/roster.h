// Roster: the users who are subscribed to one subject, and the JSON texts that report them.
//
// A user is listed from the first report() after its first subscription, until the first report() after its last
// subscription and its grace have ended. It knows no threads and no clock.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace pipit::presence {

class Roster {
  struct Member {
    std::string name;  // as JSON
    int64_t leaves_ns = 0;
    uint32_t subscriptions = 0;
    bool listed = false;
    bool unsettled = false;  // it is in unsettled_
  };
  using Members = std::map<std::string, Member>;  // by the identity as JSON

 public:
  // Valid from add() until its remove().
  using User = Members::iterator;
  using Texts = std::vector<std::string>;
  // Longer names are cut.
  static constexpr size_t kMaxNameBytes = 256;
  static constexpr int64_t kNever = INT64_MAX;

  // Counts a subscription. A user keeps its first name for as long as it is in the roster.
  User add(std::string_view identity, std::string_view name);
  // If this was the user's last subscription, the user leaves at `leaves_ns`.
  void remove(User user, int64_t leaves_ns);

  // When report() has something to do, at the earliest. It may be in the past.
  int64_t next_change_ns() const { return next_change_ns_; }
  // Applies the changes that are due, and returns them as {"joined":[...],"left":[...]}; nothing if there are none.
  // No text is longer than `max_bytes`, unless a single user makes it so.
  Texts report(int64_t now_ns, size_t max_bytes);
  // The listed users as {"present":[...]}. Those that do not fit follow as "joined".
  Texts list(size_t max_bytes) const;

  // Its users, including those in their grace.
  size_t size() const { return members_.size(); }
  // An estimate of the memory of its users.
  size_t bytes() const { return bytes_; }

 private:
  static size_t bytes_of(User user);
  void unsettle(User user, int64_t due_ns);

  Members members_;
  std::vector<User> unsettled_;  // that may have to be reported
  int64_t next_change_ns_ = kNever;
  size_t bytes_ = 0;
};

}  // namespace pipit::presence
