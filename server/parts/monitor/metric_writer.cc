#include "server/parts/monitor/metric_writer.h"

#include <array>
#include <charconv>

#include "pipit/result.h"
#include "protocol/utf8.h"

namespace pipit {
namespace {

// Prometheus refuses the whole answer for one byte that is not UTF-8. Such a byte is spelt as in "\xe9", so that
// different names stay different series.
void append_label_value(std::string& out, std::string_view value) {
  constexpr std::string_view kHex = "0123456789abcdef";
  while (!value.empty()) {
    const auto byte = static_cast<unsigned char>(value.front());
    const size_t size = byte < 0x80 ? 1 : proto::utf8_sequence_size(value);
    if (byte == '\\' || byte == '"') out += '\\';
    if (byte == '\n')
      out += "\\n";
    else if (size == 1)
      out += value.front();
    else if (size == 0)
      out.append("\\\\x").append({kHex[byte >> 4], kHex[byte & 15]});
    else
      out.append(value.substr(0, size));
    value.remove_prefix(size == 0 ? 1 : size);
  }
}

void append_metric_labels(std::string& out, std::initializer_list<MetricLabel> labels) {
  for (const auto& [name, value] : labels) {
    if (out.back() != '{') out += ',';
    out.append(name).append("=\"");
    append_label_value(out, value);
    out += '"';
  }
  out += '}';
}

template <class T>
void append_metric_sample(std::string& out, std::string_view name, std::string_view labels,
                          T value) {
  std::array<char, 32> digits{};
  const char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr;
  out.append(name).append(labels) += ' ';
  out.append(digits.data(), static_cast<size_t>(end - digits.data())) += '\n';
}

}  // namespace

std::string metric_labels(std::initializer_list<MetricLabel> labels) {
  std::string out = "{";
  append_metric_labels(out, labels);
  return out;
}

std::string metric_labels(std::string_view labels, std::initializer_list<MetricLabel> more) {
  PIPIT_ASSERT(labels.size() > 2);
  std::string out(labels.substr(0, labels.size() - 1));
  append_metric_labels(out, more);
  return out;
}

void MetricWriter::begin(std::string_view system, std::string_view part, std::string_view name,
                         std::string_view help, MetricType type) {
  name_.assign(system).append("_").append(part).append("_").append(name);
  std::string& out = page_.text();
  out.append("# HELP ").append(name_).append(" ").append(help);
  out.append("\n# TYPE ").append(name_);
  out.append(type == MetricType::counter ? " counter\n" : " gauge\n");
}

void MetricWriter::sample(std::string_view labels, uint64_t value) {
  append_metric_sample(page_.text(), name_, labels, value);
}
void MetricWriter::sample(std::string_view labels, int64_t value) {
  append_metric_sample(page_.text(), name_, labels, value);
}
void MetricWriter::sample(std::string_view labels, double value) {
  append_metric_sample(page_.text(), name_, labels, value);
}

void MetricWriter::samples(size_t count,
                           std::function<void(MetricWriter& out, size_t item)> write) {
  page_.add_items(
      count, [out = *this, write = std::move(write)](size_t item) mutable { write(out, item); });
}

void MetricWriter::finish() { page_.text() += "# EOF\n"; }

}  // namespace pipit
