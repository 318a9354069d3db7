// ConsumerSetup: what a consumer is, at one time: its configuration and whose it is. Immutable; an
// update makes another one. Shared by the worker of the API, monitoring and the stream's reactor.
#pragma once
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "jetstream/config/consumer_config.h"
#include "jetstream/read/pattern_set.h"
#include "jetstream/store/store.h"

namespace pipit::js {

struct ConsumerSetup {
  ConsumerConfig config;
  int64_t created_ns = 0;
  // The internal stream in the stream's store that remembers it; 0: it ends with the process.
  store::StreamId notes = 0;

  // config.name is always set here.
  const std::string& name() const { return config.name; }
};

using ConsumerRef = std::shared_ptr<const ConsumerSetup>;

// Which subjects a consumer wants, as the store and a comparison with one subject need it. Views
// into the configuration, which has to outlive it. With many filters, construction is expensive and takes() is cheap.
class ConsumerFilter {
 public:
  explicit ConsumerFilter(const ConsumerConfig& config);
  // Makes a filter that keeps the consumer's configuration alive.
  static std::shared_ptr<const ConsumerFilter> make(ConsumerRef consumer);

  bool takes(std::string_view subject) const;
  bool takes_all() const { return only_.empty() && several_ == nullptr; }
  store::SubjectFilter for_store() const;

  // [any thread] The number of messages from `from` on that match. The filter remembers its latest count, so that the next
  // one only looks at what has changed. Use it for one stream, and for what a consumer has still to deliver.
  // `patience`: as in Store::count_again().
  Result<store::Counted> count(store::Store& store, store::StreamId stream, uint64_t from,
                               store::Patience patience = store::Patience::wait) const;

 private:
  struct Several {
    // The patterns without wildcards, sorted, and the same ones as a set.
    std::vector<std::string_view> subjects;
    std::unordered_set<std::string_view> literals;
    std::unique_ptr<PatternSet> wildcards;  // the patterns with wildcards; null: there are none
    std::string_view prefix;                // the common beginning of all patterns
  };

  std::string_view only_;             // the pattern, if there is a single one
  std::unique_ptr<Several> several_;  // the patterns, if there are more
  mutable std::mutex mutex_;          // of `latest_`
  mutable store::Counted latest_;
};

}  // namespace pipit::js
