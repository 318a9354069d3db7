// Files that are read or written in pieces, from the beginning to the end. One thread at a time; the calls wait for the
// disk, and the first one opens the file.
//
// Errors are Errc::io, with the errno, and with the path and the cause as their text. Only regular files are accepted: a
// pipe or a device could hold the thread for ever.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "pipit/result.h"

namespace pipit::net {

class FileReader {
 public:
  explicit FileReader(std::string path) : path_(std::move(path)) {}
  ~FileReader();
  FileReader(const FileReader&) = delete;
  FileReader& operator=(const FileReader&) = delete;

  // Returns the number of bytes; 0 at the end.
  Result<size_t> read(std::span<char> into);
  // The size of the file when it was opened.
  uint64_t size() const { return size_; }

 private:
  const std::string path_;
  int descriptor_ = -1;
  uint64_t size_ = 0;
};

// Writes a temporary file in the folder of `path`. The destructor removes it, unless commit() has succeeded.
class FileReplacer {
 public:
  explicit FileReplacer(std::string path) : path_(std::move(path)) {}
  ~FileReplacer();
  FileReplacer(const FileReplacer&) = delete;
  FileReplacer& operator=(const FileReplacer&) = delete;

  Result<void> write(std::string_view bytes);
  // Syncs the file and renames it to `path`. It has the permissions of the file that it replaces.
  Result<void> commit();

 private:
  Result<void> open();

  const std::string path_;
  std::string temporary_;  // empty: there is no such file
  int descriptor_ = -1;
};

}  // namespace pipit::net
