#include "server/process/mosquitto/source_files.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <tuple>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "protocol/utf8.h"
#include "server/files/file_path.h"
#include "server/files/read_file.h"

namespace pipit::mosquitto {
namespace {

constexpr size_t kMaxSourceBytes = size_t{64} << 20;

bool is_plain_utf8(std::string_view text) {
  for (size_t size = 0; !text.empty(); text.remove_prefix(size))
    if (size = proto::utf8_sequence_size(text); size == 0 || text.front() == '\0') return false;
  return true;
}

}  // namespace

std::pair<std::string_view, std::string_view> split_word(std::string_view text) {
  const size_t end = std::min(text.find_first_of(" \t"), text.size());
  return {text.substr(0, end), proto::trimmed(text.substr(end))};
}

bool is_one_of(std::string_view key, std::string_view keys) {
  for (std::string_view one; !keys.empty();) {
    std::tie(one, keys) = split_word(keys);
    if (one.ends_with('*') ? key.starts_with(one.substr(0, one.size() - 1)) : key == one)
      return true;
  }
  return false;
}

std::vector<SourceLine> SourceFiles::read(const std::string& path) {
  std::vector<SourceLine> lines;
  const Result<std::string> file = read_text(path, kMaxSourceBytes);
  if (!file.ok()) {
    const Error& error = file.error();
    fail(path, error.sys_errno == 0
                   ? error.text
                   : "cannot be read: " + std::generic_category().message(error.sys_errno));
    return lines;
  }
  std::string_view rest = file.value();
  for (size_t number = 1; !rest.empty(); ++number) {
    const size_t end = std::min(rest.find('\n'), rest.size() - 1) + 1;
    const std::string_view text = proto::trimmed(rest.substr(0, end));
    rest.remove_prefix(end);
    if (text.empty() || text.front() == '#') continue;
    std::string place = path + ":" + std::to_string(number);
    if (!is_plain_utf8(text)) {
      fail(place, "the file is not valid UTF-8: save the file with that encoding");
      return {};
    }
    lines.push_back({std::move(place), std::string(text)});
  }
  return lines;
}

std::string SourceFiles::locate(const SourceLine& line, std::string_view path) {
  namespace fs = std::filesystem;
  std::error_code ignored;
  const std::string_view file = path.substr(0, path.find_last_not_of("/\\") + 1);
  const std::string_view name = file.substr(file.find_last_of("/\\") + 1);
  const fs::path beside = system_path(config_file_).parent_path() / system_path(name);
  if (fs::exists(system_path(path), ignored) || ignored || name.empty() ||
      !fs::exists(beside, ignored))
    return std::string(path);
  warn(line.place, "there is no " + proto::quoted(path) + ", so " + proto::quoted(beside.string()) +
                       " is used");
  return beside.string();
}

void SourceFiles::add(Kind kind, const std::string& place, std::string_view what) {
  if (const auto [line, is_new] = said_.insert((place.empty() ? "" : place + ": ").append(what));
      is_new)
    lines_[static_cast<size_t>(kind)].append(*line).append("\n");
}

void SourceFiles::fail(const std::string& place, std::string_view what) {
  add(Kind::error, place, std::string("error: ").append(what));
}

// Prints the most important remarks last, where a terminal leaves them visible.
void SourceFiles::report() const {
  std::string out;
  for (const auto& [kind, heading] :
       {std::pair(Kind::harmless, "Lines that are left out, without effect on devices:\n"),
        std::pair(Kind::advice, "Where Pipit differs from Mosquitto:\n"),
        std::pair(Kind::change, "Lines that change something for devices:\n"),
        std::pair(Kind::error, "")})
    if (!lines_of(kind).empty())
      out.append(out.empty() ? "" : "\n").append(heading).append(lines_of(kind));
  std::fputs(out.c_str(), stderr);
}

}  // namespace pipit::mosquitto
