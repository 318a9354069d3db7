// ClientSubscriptions: the table of one endpoint's subscriptions, with their limits and their entries in the tries: that of
// its own account, and those of the accounts from which it imports streams. Leaf links are notified of each entry,
// unless is_local() is true for it.
//
// Used on the thread of its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "server/accounts/account.h"
#include "server/broker/extensions.h"
#include "server/broker/served_subject.h"
#include "server/broker/subscriptions.h"
#include "server/router/sub_ref.h"

namespace pipit {

class Endpoint;

// Why a subscription was refused.
struct SubscribeError {
  enum class Kind : uint8_t {
    none,
    no_right,  // denied by permissions or max_sub_tokens
    limit,     // too many subscriptions
    memory,
    invalid,
    service,  // refused by a SubscriptionService
  };
  Kind kind = Kind::none;
  std::string text = {};   // of the -ERR
  std::string cause = {};  // only Kind::service: the reason without the subject

  explicit operator bool() const { return kind != Kind::none; }
};

class ClientSubscriptions : public Subscriptions {
 public:
  // An InternalEndpoint begins a sid with this character to hide the subscription from leaf links.
  static constexpr char kLocalSid = '~';

  // Reads only the reactor, account, connection type and ids of `owner`.
  explicit ClientSubscriptions(const Endpoint& owner) : owner_(owner) {}

  // Sets the maximum number of subscriptions; a negative value means unlimited.
  void set_limit(int64_t most);
  // True if the limit was lowered below the present number.
  bool exceeds_limit() const { return limit_ >= 0 && size() > static_cast<size_t>(limit_); }
  // Checks a further subscription against max_sub_tokens and the limit.
  SubscribeError check_limits(std::string_view subject) const;
  // Checks the syntax and the sizes of the texts, and whether the memory suffices.
  SubscribeError check_texts(std::string_view subject, std::string_view group,
                             std::string_view sid) const;

  // See kLocalSid.
  bool is_local(const SubscriptionRecord& sub) const;
  router::SubRef ref_of(const SubscriptionRecord& sub) const;
  // Returns ServedSubject::Kind::none if no service handles `sub`, so it belongs in the tries.
  ServedSubject served_by(const SubscriptionRecord& sub) const;

  // Adds `sub` to the tries, or removes it. Requires that it is not served.
  void listen(const SubscriptionRecord& sub) { set_listening(sub, true); }
  void stop_listening(const SubscriptionRecord& sub) { set_listening(sub, false); }
  // For a leaf link: sets how many members the queue group has at the other end.
  void set_members(SubscriptionRecord& sub, uint32_t members);
  // Call it when the account's stream imports change. Either argument may be null.
  void change_imports(const StreamImports* before, const StreamImports* now);
  // Calls `visit` for the entries in the trie of `account`. Looks at `count` slots from `slot` on, and returns the next
  // slot; 0: these were the last.
  uint32_t visit_interest(const Account& account, uint32_t slot, size_t count,
                          const std::function<void(const InterestChange&)>& visit) const;

 private:
  void set_listening(const SubscriptionRecord& sub, bool on);
  // `import`: the id of a StreamRoute; 0: `account` is the owner's.
  void set_entry(Account& account, std::string_view subject, const SubscriptionRecord& sub, bool on,
                 uint16_t import);
  void set_imported_entry(const StreamRoute& route, const SubscriptionRecord& sub, bool on);
  InterestChange change_of(std::string_view subject, const SubscriptionRecord& sub, bool on,
                           bool by_import) const;

  int32_t limit_ = -1;  // first, so that it fills the padding of the table
  const Endpoint& owner_;
};

}  // namespace pipit
