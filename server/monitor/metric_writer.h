// MetricWriter: writes metrics in the text format of Prometheus. It is not OpenMetrics, which allows a counter only
// with a name that ends in "_total".
//
// The samples of a metric stand together: begin() opens a metric, and each sample() belongs to the
// latest one.
#pragma once
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

namespace pipit {

using MetricLabel = std::pair<std::string_view, std::string_view>;

// `{name="value",...}`. Values are escaped, and may be any text.
std::string metric_labels(std::initializer_list<MetricLabel> labels);
// `labels` with `more` behind them. Requires: `labels` has at least one.
std::string metric_labels(std::string_view labels, std::initializer_list<MetricLabel> more);

// The metrics of prometheus-nats-exporter are all gauges, as they are there.
enum class MetricType : uint8_t { gauge, counter };

class MetricWriter {
 public:
  // Continues `text`, a result of text().
  explicit MetricWriter(std::string text = {}) : out_(std::move(text)) {}

  // Makes room for `more` bytes, so that megabytes are not copied while the text grows.
  void reserve(size_t more) { out_.reserve(out_.size() + more); }
  // Begins the metric `system`_`part`_`name`, such as gnatsd_varz_mem.
  void begin(std::string_view system, std::string_view part, std::string_view name,
             std::string_view help, MetricType type = MetricType::gauge);
  // `labels`: a result of metric_labels().
  void sample(std::string_view labels, uint64_t value);
  void sample(std::string_view labels, int64_t value);
  void sample(std::string_view labels, double value);

  // Do not write after one of these.
  std::string text() { return std::move(out_); }
  std::string finish();  // the complete text

 private:
  std::string out_, name_;
};

}  // namespace pipit
