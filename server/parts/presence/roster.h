// Roster: the users who are subscribed to one subject, here or on other front-end servers, and the JSON texts that report them.
//
// A user is listed from the first report() after its first subscription, until the first report()
// after its last subscription and its grace period have ended. The same rule, applied to local
// subscriptions only, defines the local users, which are reported to other front-end servers. The
// class has no lock and reads no clock.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace pipit::presence {

// Each member is JSON text.
struct Person {
  // Longer names are cut.
  static constexpr size_t kMaxNameBytes = 256;
  // `identity` and `name` are plain text.
  static Person of(std::string_view identity, std::string_view name, std::string_view data);

  std::string id, name;
  std::string data;  // empty: it has none
};

// Where a user is subscribed.
enum class Place : uint8_t { local, remote };

class Roster {
  struct Member {
    std::string details;  // its entry after the id: the name, and then the data
    int64_t local_leaves_ns = 0, remote_leaves_ns = 0;
    uint32_t subscriptions = 0, fronts = 0;
    uint32_t name_size = 0;  // in `details`
    bool listed = false, local = false;
    bool unsettled = false;  // it is in unsettled_
    bool counted = false;    // in bytes_
  };
  using Members = std::map<std::string, Member>;  // by Person::id

 public:
  // Valid from add() until its remove().
  using User = Members::iterator;
  using Texts = std::vector<std::string>;
  static constexpr int64_t kNever = INT64_MAX;

  // Each text is {"joined":[...],"left":[...]}. There are none if nothing has changed.
  struct Changes {
    Texts listed, local;
  };

  // Counts a subscription, or a front-end server that reports the user. A user keeps its first name and data while it is in the roster.
  User add(const Person& person, Place place);
  // Reverses add(). After its last removal from `place`, the user stays present until `leaves_ns`.
  void remove(User user, Place place, int64_t leaves_ns);

  // When report() has something to do, at the earliest. It may be in the past.
  int64_t next_change_ns() const { return next_change_ns_; }
  // Applies the changes that are due. No text of `listed` is longer than `max_bytes`, unless a single user makes it so. In
  // `local`, the entry of a user that would exceed `max_local_bytes` is {}. If that limit is 0, `local` has no texts.
  Changes report(int64_t now_ns, size_t max_bytes, size_t max_local_bytes);
  // The listed users as {"present":[...]}. Those that do not fit follow as "joined".
  Texts list(size_t max_bytes) const;
  // Like list(), for the local users and with the limit of report().
  Texts local_list(size_t max_local_bytes) const;

  size_t listed_count() const { return listed_count_; }
  size_t local_count() const { return local_count_; }
  // The number of users, including those in their grace period.
  size_t size() const { return members_.size(); }
  // The estimated memory of the users. The caller accounts for remote users, with bytes_of().
  size_t bytes() const { return bytes_; }
  static size_t bytes_of(const Person& person);

 private:
  static size_t bytes_of(User user);
  void unsettle(User user, int64_t due_ns);

  Members members_;
  std::vector<User> unsettled_;  // users whose state may change at the next report()
  int64_t next_change_ns_ = kNever;
  size_t bytes_ = 0, listed_count_ = 0, local_count_ = 0;
};

}  // namespace pipit::presence
