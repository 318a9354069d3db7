// MetricWriter: writes metrics in the text format of Prometheus. It is not OpenMetrics, which allows a counter only
// with a name that ends in "_total".
//
// The samples of a metric must be consecutive: begin() starts a metric, and sample() adds to it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "server/parts/monitor/page_text.h"

namespace pipit {

using MetricLabel = std::pair<std::string_view, std::string_view>;

// `{name="value",...}`. Values are escaped, and may be any text.
std::string metric_labels(std::initializer_list<MetricLabel> labels);
// Returns `labels` with `more` appended. Requires: `labels` has at least one label.
std::string metric_labels(std::string_view labels, std::initializer_list<MetricLabel> more);

// Metrics that prometheus-nats-exporter also exports are gauges, to match its types.
enum class MetricType : uint8_t { gauge, counter };

class MetricWriter {
 public:
  explicit MetricWriter(PageText& page) : page_(page) {}

  // Begins the metric `system`_`part`_`name`, such as gnatsd_varz_mem.
  void begin(std::string_view system, std::string_view part, std::string_view name,
             std::string_view help, MetricType type = MetricType::gauge);
  // `labels`: a result of metric_labels().
  void sample(std::string_view labels, uint64_t value);
  void sample(std::string_view labels, int64_t value);
  void sample(std::string_view labels, double value);
  // Adds the samples of `count` items lazily; see PageText::add_items().
  void samples(size_t count, std::function<void(MetricWriter& out, size_t item)> write);

  PageText& page() const { return page_; }
  // Ends the text.
  void finish();

 private:
  PageText& page_;
  std::string name_;
};

}  // namespace pipit
