// NarrowedPatterns: the patterns to which the host has narrowed a consumer (see Narrowing). A change costs the same however
// many there are. Any thread.
#pragma once
#include <cstddef>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/consumer/filter_index.h"
#include "jetstream/setup/consumer_setup.h"

namespace pipit::js {

class NarrowedPatterns final : public ChangingPatterns {
 public:
  using Patterns = std::vector<std::string>;
  // The patterns that a change has removed from the set or added to it.
  struct Difference {
    Patterns removed, added;
  };

  // A pattern that was added twice has to be removed twice. Without `removed`, `added` replaces all.
  Difference change(const std::optional<Patterns>& removed, const Patterns& added);
  Patterns list(size_t most) const override;
  bool takes(std::string_view subject) const override;

 private:
  mutable std::mutex mutex_;  // guards the members below
  std::map<std::string, size_t> counts_;
  FilterIndex<const std::string> index_;  // indexes the keys of `counts_`
};

}  // namespace pipit::js
