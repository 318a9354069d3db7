#include "server/parts/jetstream/import/stored_settings.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/config/consumer_config_check.h"
#include "protocol/subject.h"

namespace pipit {

void mend_stored_stream(js::StreamConfig& config) {
  if (config.mirror) config.subjects.clear();
  if (config.max_age_ns > 0)
    config.duplicate_window_ns = std::min(config.duplicate_window_ns, config.max_age_ns);
  std::vector<std::string> patterns;
  for (std::string& subject : config.subjects) {
    constexpr const char* kBlanks = " \t\r\n\f\v";
    subject.erase(0, subject.find_first_not_of(kBlanks));
    subject.erase(subject.find_last_not_of(kBlanks) + 1);
    if (proto::has_wildcard(subject)) patterns.push_back(subject);
  }
  // 2.9 allows a subject that another one of the stream includes.
  std::erase_if(config.subjects, [&patterns](const std::string& subject) {
    return std::ranges::any_of(patterns, [&subject](const std::string& pattern) {
      return pattern != subject && proto::is_subset(subject, pattern);
    });
  });
}

void drop_invalid_consumers(const js::StreamConfig& stream, js::FilesSurvey& files) {
  for (js::ArchivedConsumer& consumer : std::exchange(files.consumers, {})) {
    // Before 2.12, nats-server accepts negative waits.
    consumer.config.ack_wait_ns = std::max<int64_t>(consumer.config.ack_wait_ns, 0);
    std::erase_if(consumer.config.backoff_ns, [](int64_t wait_ns) { return wait_ns < 0; });
    js::ConsumerConfig checked = consumer.config;
    if (const auto fault = js::check_stored_consumer(stream, checked))
      files.damaged_consumers.push_back("consumer " + checked.name +
                                        " is left out: " + fault->description);
    else
      files.consumers.push_back(std::move(consumer));
  }
}

}  // namespace pipit
