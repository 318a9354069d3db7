// LeafRules: which subjects pass a leaf link. Immutable.
#pragma once
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "server/accounts/permission_cache.h"
#include "server/accounts/permission_set.h"

namespace pipit {

// Denies what a spoke never exchanges with its hub: JetStream's API, key-value buckets and object stores. Clients reach
// those of the other side by the name of its domain.
void keep_apis_apart(SubjectPermissions& rules);

class LeafRules {
 public:
  // `sent`: subjects that may pass to the other side; `taken`: subjects accepted from it. With `enforced` the link is
  // closed for a message that is not accepted. Subjects that begin with `inbox` are always accepted; empty: none.
  // `forwarded`: the subjects of an outbox. `sent` denies them, but their MQTT copies pass.
  LeafRules(SubjectPermissions sent, SubjectPermissions taken, bool enforced = false,
            std::string inbox = {}, std::vector<std::string> forwarded = {});

  bool enforced() const { return enforced_; }
  // Whether a message with this literal subject may pass to the other side. Asked for each message.
  bool sends(std::string_view subject, PermissionCache& verdicts) const {
    return (sends_ordinary_ && is_ordinary(subject)) ||
           (verdicts.allowed(*sent_, subject) && may_send_mqtt(subject, verdicts)) ||
           is_answer(subject);
  }
  // Whether interest of the other side in `pattern` is ignored. Of wildcards only the messages are checked.
  bool ignores(std::string_view pattern) const;
  // Whether a message with this literal subject is accepted from the other side.
  bool takes(std::string_view subject) const {
    return (takes_ordinary_ && is_ordinary(subject)) ||
           (taken_->may_publish(subject) && may_take_mqtt(subject)) || is_answer(subject) ||
           is_for_inbox(subject);
  }
  // Whether interest in `pattern` is announced. False if all subjects that it matches are denied.
  bool announces(std::string_view pattern) const;

 private:
  // Most links only deny subjects that begin with '$', so other subjects need no search.
  static bool is_ordinary(std::string_view subject) { return !subject.starts_with('$'); }
  static bool allows_ordinary(const SubjectPermissions& rules);
  // True for subjects outside $MQTT. Of the others only copies pass (mqtt_subjects.h), and only if their original may.
  bool may_send_mqtt(std::string_view subject, PermissionCache& verdicts) const;
  bool may_take_mqtt(std::string_view subject) const;
  // Answers to requests that have crossed the border of an account.
  static bool is_answer(std::string_view subject) { return subject.starts_with("_R_."); }
  bool is_for_inbox(std::string_view subject) const {
    return !inbox_.empty() && subject.starts_with(inbox_);
  }

  std::unique_ptr<const PermissionSet> sent_, taken_;
  std::vector<std::string> allowed_;      // `allow` of `taken`; empty: all subjects
  bool sends_ordinary_, takes_ordinary_;  // all subjects of that kind
  bool enforced_;
  std::string inbox_;
  std::vector<std::string> forwarded_;
};

}  // namespace pipit
