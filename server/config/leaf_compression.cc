#include "server/config/leaf_compression.h"

#include <algorithm>
#include <array>
#include <cstddef>

namespace pipit {
namespace {

using CompressionMode = LeafCompression::Mode;

struct CompressionName {
  CompressionMode mode;
  std::string_view name;
};
// The first name of each mode is that of the protocol.
constexpr auto kCompressionNames = std::to_array<CompressionName>({
    {CompressionMode::off, "off"},
    {CompressionMode::off, "disabled"},
    {CompressionMode::off, "false"},
    {CompressionMode::off, "not supported"},
    {CompressionMode::off, "not_supported"},
    {CompressionMode::accept, "accept"},
    {CompressionMode::s2_auto, "s2_auto"},
    {CompressionMode::s2_auto, "auto"},
    {CompressionMode::s2_auto, "on"},
    {CompressionMode::s2_auto, "enabled"},
    {CompressionMode::s2_auto, "true"},
    {CompressionMode::s2_fast, "s2_fast"},
    {CompressionMode::s2_fast, "fast"},
    {CompressionMode::s2_better, "s2_better"},
    {CompressionMode::s2_better, "better"},
    {CompressionMode::s2_best, "s2_best"},
    {CompressionMode::s2_best, "best"},
});
constexpr std::array<std::string_view, 4> kCompressionLevels = {kUncompressedLevel, "s2_fast",
                                                                "s2_better", "s2_best"};
constexpr std::array<int64_t, 3> kDefaultThresholdsNs = {10'000'000, 50'000'000, 100'000'000};

std::span<const int64_t> without_last_zeros(std::span<const int64_t> numbers) {
  while (!numbers.empty() && numbers.back() <= 0) numbers = numbers.first(numbers.size() - 1);
  return numbers;
}

}  // namespace

std::optional<CompressionMode> parse_compression_mode(std::string_view name) {
  for (const CompressionName& each : kCompressionNames)
    if (each.name == name) return each.mode;
  return std::nullopt;
}

std::string_view name_of(CompressionMode mode) {
  for (const CompressionName& each : kCompressionNames)
    if (each.mode == mode) return each.name;
  return {};
}

std::string_view fault_of_thresholds(std::span<const int64_t> thresholds_ns) {
  const std::span<const int64_t> used = without_last_zeros(thresholds_ns);
  if (used.empty() != thresholds_ns.empty())
    return "rtt_thresholds of compression need at least one value above 0";
  if (used.size() > kCompressionLevels.size())
    return "rtt_thresholds of compression can have 4 values at most";
  int64_t highest = 0;
  for (const int64_t threshold : used) {
    if (threshold > 0 && threshold < highest)
      return "rtt_thresholds of compression have to be in ascending order";
    highest = std::max(highest, threshold);
  }
  return {};
}

CompressionMode agree_on_compression(CompressionMode own, std::string_view theirs) {
  const CompressionMode other = parse_compression_mode(theirs).value_or(CompressionMode::off);
  if (other == CompressionMode::off) return other;
  if (own != CompressionMode::accept) return own;
  if (other == CompressionMode::accept) return CompressionMode::off;
  return other == CompressionMode::s2_auto ? CompressionMode::s2_fast : other;
}

std::string_view compression_level(const LeafCompression& agreed, int64_t rtt_ns) {
  if (agreed.mode != CompressionMode::s2_auto) return name_of(agreed.mode);
  std::span<const int64_t> thresholds = without_last_zeros(agreed.rtt_thresholds_ns);
  if (thresholds.empty()) thresholds = kDefaultThresholdsNs;
  // As in nats-server, a list of one or two thresholds also names the highest level.
  const size_t highest = thresholds.size() < 3 ? thresholds.size() - 1 : 3;
  size_t level = 0;
  while (level < highest && std::max<int64_t>(rtt_ns, 1) > thresholds[level]) ++level;
  return kCompressionLevels[level];
}

}  // namespace pipit
