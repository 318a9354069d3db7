// ConsumerUpdates: replaces the configurations of a stream's consumers, and undoes an update whose write has failed.
//
// An update is tentative from begin() until settle(). Meanwhile the consumer delivers nothing, and an interest stream keeps the
// messages of both filters.
//
// Owned by the stream's Consumers, on its reactor.
#pragma once
#include <cstdint>
#include <map>
#include <string_view>

#include "jetstream/setup/consumer_setup.h"

namespace pipit::js {

class Consumer;
class Consumers;

class ConsumerUpdates {
 public:
  explicit ConsumerUpdates(Consumers& owner) : owner_(owner) {}

  // Applies `setup`; the caller then saves the consumer. A tentative update needs a stored consumer that is not narrowed.
  void begin(Consumer& consumer, ConsumerRef setup, bool is_tentative);
  // Completes or undoes the consumer's tentative update, if it has one.
  void settle(std::string_view name, bool is_committed);
  // Applies `setup`, but leaves the index of filters to the caller.
  void replace_setup(Consumer& consumer, ConsumerRef setup);
  void clear() { tentative_.clear(); }

  bool is_idle() const { return tentative_.empty(); }
  bool is_tentative(const Consumer& consumer) const { return tentative_.contains(&consumer); }
  // True if a consumer may need this message after its update is undone.
  bool needs(uint64_t seq, std::string_view subject) const;

 private:
  struct Tentative {
    ConsumerRef before;
    uint64_t first_needed = 0;
    bool releases = false;      // a backlog of an interest stream
    uint64_t release_note = 0;  // lets a start delete that backlog
  };
  void reconfigure(Consumer& consumer, ConsumerRef setup);

  Consumers& owner_;
  std::map<const Consumer*, Tentative> tentative_;
};

}  // namespace pipit::js
