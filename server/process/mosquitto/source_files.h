// SourceFiles: reads the files of a Mosquitto as lines, and tells on stderr what becomes of them.
#pragma once
#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pipit::mosquitto {

struct SourceLine {
  std::string place;  // "file:number"
  std::string text;   // without blanks at its ends
};

// The first word of `text`, and the rest without blanks at its ends.
std::pair<std::string_view, std::string_view> split_word(std::string_view text);

class SourceFiles {
 public:
  explicit SourceFiles(std::string config_file) : config_file_(std::move(config_file)) {}

  // Without empty lines and comments. If the file cannot be read, the import fails.
  std::vector<SourceLine> read(const std::string& path);
  // The path that `line` names. If nothing is there, but beside the configuration is something of that name, it is that:
  // the files may have been copied out of a container.
  std::string locate(const SourceLine& line, std::string_view path);

  // Neither prints the text of the line, which may contain a password. A repeated warning is printed once.
  void warn(const std::string& place, std::string_view what);
  void fail(const std::string& place, std::string_view what);
  bool has_warned() const { return !printed_.empty(); }
  bool has_failed() const { return has_failed_; }

 private:
  const std::string config_file_;
  std::set<std::string> printed_;
  bool has_failed_ = false;
};

}  // namespace pipit::mosquitto
