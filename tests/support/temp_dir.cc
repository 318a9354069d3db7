#include "tests/support/temp_dir.h"

#include <fstream>
#include <random>
#include <string>
#include <system_error>

namespace pipit::test {

TempDir::TempDir() {
  namespace fs = std::filesystem;
  std::random_device random;
  do {
    path_ = fs::temp_directory_path() / ("pipit-test-" + std::to_string(random() % 1'000'000));
  } while (!fs::create_directory(path_));
  fs::permissions(path_, fs::perms::owner_all);
}

TempDir::~TempDir() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

std::filesystem::path TempDir::write(std::string_view name, std::string_view text) const {
  std::filesystem::path file = path_ / name;
  std::ofstream(file, std::ios::binary) << text;
  return file;
}

}  // namespace pipit::test
