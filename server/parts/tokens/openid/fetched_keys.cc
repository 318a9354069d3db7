#include "server/parts/tokens/openid/fetched_keys.h"

#include <algorithm>
#include <utility>

namespace pipit::openid {

bool FetchedKeys::has(std::string_view key_id) const {
  return !keys_.empty() &&
         (key_id.empty() || std::ranges::find(keys_, key_id, &TokenKey::id) != keys_.end());
}

bool FetchedKeys::wait_for(std::string_view key_id, int64_t now_ns, std::function<void()> ready) {
  const bool known = has(key_id);
  const bool old = keys_.empty() || now_ns - taken_ns_ >= kOldNs;
  // Anybody can invent key ids, so these fetches have their own rate limit.
  const bool seeks = !known && !keys_.empty() && now_ns - sought_ns_ >= kAgainNs;
  if (!fetching_ && (seeks || (old && now_ns - asked_ns_ >= kAgainNs))) {
    fetching_ = true;
    seeking_ = seeks;
    fetch_(0);
  }
  // After a long gap without a refresh, such as a system suspend, logins wait for the next fetch even if their key is known.
  const bool is_outdated = now_ns - asked_ns_ >= 2 * kOldNs;
  if ((known && !is_outdated) || !fetching_) return false;
  if (ready != nullptr) waiting_.push_back(std::move(ready));
  return true;
}

void FetchedKeys::refresh() {
  is_refresh_due_ = std::exchange(fetching_, true);
  if (!is_refresh_due_) fetch_(0);
}

void FetchedKeys::cancel() {
  fetching_ = seeking_ = false;
  for (const auto& ready : std::exchange(waiting_, {})) ready();
}

void FetchedKeys::take(const Result<std::string>& text, int64_t now_ns) {
  fetching_ = false;
  asked_ns_ = now_ns;
  if (std::exchange(seeking_, false)) sought_ns_ = now_ns;
  Result<std::vector<TokenKey>> keys = text.ok()
                                           ? parse_keys(text.value(), true)
                                           : Result<std::vector<TokenKey>>(Error(text.error()));
  is_away_ = !keys.ok();
  std::string fault;
  if (is_away_) {
    fault = (text.ok() ? address_ + ": " : "") + keys.error().text +
            (keys_.empty() ? "; there are no keys yet, and nobody can log in with this provider"
                           : "; the last keys stay in use");
  } else {
    taken_ns_ = now_ns;
    if (version_ == 0 || keys.value() != keys_) ++version_;
    keys_ = std::move(keys).value();
    if (keys_.empty()) fault = address_ + ": " + std::string(kEmptyKeySet);
  }
  // The fetch itself takes time, and has to end before the keys are old.
  constexpr int64_t kRefreshNs = kOldNs / 10 * 9;
  refresh_delay_ns_ = fault.empty()    ? kRefreshNs
                      : fault_.empty() ? kAgainNs
                                       : std::min(2 * refresh_delay_ns_, kRefreshNs);
  if (fault != fault_ || (!fault.empty() && now_ns - told_ns_ >= kTellAgainNs)) {
    fault_ = fault;
    told_ns_ = now_ns;
    tell_(!fault.empty(), fault.empty() ? address_ + ": the keys can be fetched again" : fault);
  }
  if (version_ == 0) {
    fetching_ = true;
    is_refresh_due_ = false;
    fetch_(kFirstAgainNs);
  } else if (is_refresh_due_) {
    refresh();
  }
  for (const auto& ready : std::exchange(waiting_, {})) ready();
}

}  // namespace pipit::openid
