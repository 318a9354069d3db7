// SourceFiles: reads Mosquitto's files as lines, and collects the import's diagnostics.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pipit::mosquitto {

struct SourceLine {
  std::string place;  // "file:number"
  std::string text;   // trimmed
};

// Returns the first word of `text`, and the trimmed rest.
std::pair<std::string_view, std::string_view> split_word(std::string_view text);

// Whether `key` is one of the words of `keys`. A word that ends in '*' is a prefix.
bool is_one_of(std::string_view key, std::string_view keys);

class SourceFiles {
 public:
  explicit SourceFiles(std::string config_file) : config_file_(std::move(config_file)) {}

  // Without empty lines and comments. If the file cannot be read, the import fails.
  std::vector<SourceLine> read(const std::string& path);
  // Returns `path`, or if that is missing, a file of the same name beside the configuration. The
  // files may have been copied out of a container.
  std::string locate(const SourceLine& line, std::string_view path);

  // None of these prints the text of a line, which may contain a password. A repeated remark is printed once.
  // A line changes something for devices, because it cannot be carried over.
  void warn(const std::string& place, std::string_view what) { add(Kind::change, place, what); }
  // Reports an omitted line that does not affect devices.
  void note(const std::string& place, std::string_view what) { add(Kind::harmless, place, what); }
  // Reports a general difference between Pipit and Mosquitto.
  void advise(std::string_view what) { add(Kind::advice, {}, what); }
  void fail(const std::string& place, std::string_view what);
  bool has_warned() const { return !lines_of(Kind::change).empty(); }
  bool has_failed() const { return !lines_of(Kind::error).empty(); }
  // Prints all remarks on stderr, by their kinds.
  void report() const;

 private:
  enum class Kind : uint8_t { harmless, advice, change, error };

  void add(Kind kind, const std::string& place, std::string_view what);
  const std::string& lines_of(Kind kind) const { return lines_[static_cast<size_t>(kind)]; }

  const std::string config_file_;
  std::array<std::string, 4> lines_;  // by kind
  std::set<std::string> said_;
};

}  // namespace pipit::mosquitto
