// Printed captures what the process writes to stdout and stderr.
#pragma once
#include <fcntl.h>
#include <unistd.h>

#include <cstddef>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "tests/support/temp_dir.h"

namespace pipit::test {

class Printed {
 public:
  Printed() {
    std::fflush(nullptr);
    const std::filesystem::path file = dir_.write("printed", "");
    const int fd = ::open(file.c_str(), O_WRONLY | O_CLOEXEC);
    for (const int standard : {STDOUT_FILENO, STDERR_FILENO}) {
      saved_.push_back(::dup(standard));
      ::dup2(fd, standard);
    }
    ::close(fd);
  }
  ~Printed() { end(); }
  Printed(const Printed&) = delete;
  Printed& operator=(const Printed&) = delete;

  // Restores both streams, and returns the text.
  std::string end() {
    std::fflush(nullptr);
    for (size_t i = 0; i < saved_.size(); ++i) {
      ::dup2(saved_[i], i == 0 ? STDOUT_FILENO : STDERR_FILENO);
      ::close(saved_[i]);
    }
    saved_.clear();
    std::ifstream in(dir_.path() / "printed");
    return {std::istreambuf_iterator<char>(in), {}};
  }

 private:
  TempDir dir_;
  std::vector<int> saved_;
};

}  // namespace pipit::test
