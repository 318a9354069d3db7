// AdvisoryStreams: the streams of one account that store MAX_DELIVERIES advisories. Any thread.
#pragma once
#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "jetstream/formats/consumer_advisory.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

class AdvisoryStreams {
 public:
  // Call it for every new or updated stream.
  void put(const SetupRef& stream);
  void remove(const std::string& name);
  // The stream that stores the advisories of this consumer; null: none does.
  SetupRef find(const ConsumerPlace& place) const;

 private:
  std::atomic<bool> is_empty_{true};
  mutable std::mutex mutex_;
  std::map<std::string, SetupRef, std::less<>> streams_;
};

}  // namespace pipit::js
