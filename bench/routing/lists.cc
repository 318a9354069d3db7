#include "bench/routing/lists.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <functional>
#include <string_view>

#include "protocol/subject.h"

namespace pipit::routing {
namespace {

// With these limits a run takes less than a minute.
constexpr size_t kMaxFileBytes = size_t{256} << 20, kMaxEntries = 5'000'000;
constexpr size_t kMaxLineBytes = 4096;  // the default of max_control_line

using Words = std::vector<std::string_view>;
// Returns what is wrong with the words of a line, or nothing.
using TakeLine = std::function<std::string_view(const Words&)>;

// Returns the fault, or an empty string.
std::string read_text(const std::string& path, std::string& text) {
  std::FILE* const file = std::fopen(path.c_str(), "rb");
  if (file == nullptr) return std::strerror(errno);
  std::array<char, 64 * 1024> piece;
  while (text.size() <= kMaxFileBytes && std::feof(file) == 0 && std::ferror(file) == 0)
    text.append(piece.data(), std::fread(piece.data(), 1, piece.size(), file));
  const int error = std::ferror(file) != 0 ? errno : 0;
  std::fclose(file);
  if (error != 0) return std::strerror(error);
  if (text.size() > kMaxFileBytes) return "the file is larger than 256 MiB";
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
    return "the file is in UTF-16; save it as UTF-8";
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  return {};
}

Words words_of(std::string_view line) {
  Words words;
  for (size_t end = 0, start; (start = line.find_first_not_of(" \t", end)) != line.npos;) {
    end = std::min(line.find_first_of(" \t", start), line.size());
    words.push_back(line.substr(start, end - start));
  }
  return words;
}

std::string_view fault_of(std::string_view line, size_t entries, const TakeLine& take) {
  if (entries > kMaxEntries) return "the list has more than 5,000,000 entries";
  if (line.size() > kMaxLineBytes) return "the line is longer than 4,096 bytes";
  if (std::ranges::any_of(line, [](unsigned char byte) { return byte < ' ' && byte != '\t'; }))
    return "the line has a control character";
  const Words words = words_of(line);
  if (!proto::is_valid_subject(words[0]))
    return "a subject must not have an empty token, or a token after '>'";
  return take(words);
}

bool read_lines(const std::string& path, std::string& fault, const TakeLine& take) {
  std::string text;
  fault = read_text(path, text);
  size_t entries = 0, number = 1;
  for (std::string_view rest = text; fault.empty() && !rest.empty(); ++number) {
    const std::string_view line = rest.substr(0, rest.find_first_of("\r\n"));
    rest.remove_prefix(line.size());
    rest.remove_prefix(std::min<size_t>(rest.size(), rest.starts_with("\r\n") ? 2 : 1));
    if (line.find_first_not_of(" \t") == line.npos) continue;
    if (const std::string_view cause = fault_of(line, ++entries, take); !cause.empty())
      fault = "line " + std::to_string(number) + ": " + std::string(cause);
  }
  if (fault.empty() && entries == 0) fault = "the list is empty";
  if (fault.empty()) return true;
  fault = path + ": " + fault;
  return false;
}

}  // namespace

std::optional<std::vector<std::string>> read_subjects(const std::string& path, std::string& fault) {
  std::vector<std::string> subjects;
  const auto take = [&](const Words& words) -> std::string_view {
    if (words.size() > 1) return "a subject must not contain spaces";
    if (proto::has_wildcard(words[0]))
      return "a published subject must not have wildcards; the list of subscriptions comes second";
    subjects.emplace_back(words[0]);
    return {};
  };
  if (!read_lines(path, fault, take)) return std::nullopt;
  return subjects;
}

std::optional<std::vector<Subscription>> read_subscriptions(const std::string& path,
                                                            std::string& fault) {
  std::vector<Subscription> subscriptions;
  const auto take = [&](const Words& words) -> std::string_view {
    if (words.size() > 2)
      return "a subscription is a subject, and at most the name of a queue group";
    subscriptions.push_back({std::string(words[0]), std::string(words.size() > 1 ? words[1] : "")});
    return {};
  };
  if (!read_lines(path, fault, take)) return std::nullopt;
  return subscriptions;
}

}  // namespace pipit::routing
