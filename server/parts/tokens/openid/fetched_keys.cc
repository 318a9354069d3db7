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
  // Anybody can make up ids, so their limit is one of its own.
  const bool seeks = !known && !keys_.empty() && now_ns - sought_ns_ >= kAgainNs;
  if (!fetching_ && (seeks || (old && now_ns - asked_ns_ >= kAgainNs))) {
    fetching_ = true;
    seeking_ = seeks;
    fetch_(0);
  }
  if (known || !fetching_) return false;
  if (ready != nullptr) waiting_.push_back(std::move(ready));
  return true;
}

void FetchedKeys::cancel() {
  fetching_ = seeking_ = false;
  for (const auto& ready : std::exchange(waiting_, {})) ready();
}

void FetchedKeys::take(const Result<std::string>& text, int64_t now_ns) {
  fetching_ = false;
  asked_ns_ = now_ns;
  if (std::exchange(seeking_, false)) sought_ns_ = now_ns;
  Result<std::vector<TokenKey>> keys =
      text.ok() ? parse_keys(text.value()) : Result<std::vector<TokenKey>>(Error(text.error()));
  const std::string fault = keys.ok()   ? ""
                            : text.ok() ? address_ + ": " + keys.error().text
                                        : keys.error().text;
  if (keys.ok()) {
    taken_ns_ = now_ns;
    if (keys.value() != keys_) {
      keys_ = std::move(keys).value();
      ++version_;
    }
    if (!std::exchange(fault_, {}).empty())
      tell_(false, address_ + ": the keys can be fetched again");
  } else if (fault != fault_ || now_ns - told_ns_ >= kTellAgainNs) {
    fault_ = fault;
    told_ns_ = now_ns;
    tell_(true, fault + (keys_.empty() ? "; there are no keys yet, and nobody can log in by them"
                                       : "; the last keys stay in use"));
  }
  if (keys_.empty()) {
    fetching_ = true;
    fetch_(kFirstAgainNs);
  }
  for (const auto& ready : std::exchange(waiting_, {})) ready();
}

}  // namespace pipit::openid
