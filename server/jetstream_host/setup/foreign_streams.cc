#include "server/jetstream_host/setup/foreign_streams.h"

#include <filesystem>
#include <system_error>

#include "server/files/file_path.h"

namespace pipit {

// <account>/streams/<stream>/meta.inf
size_t count_nats_server_streams(const std::string& folder) {
  namespace fs = std::filesystem;
  constexpr size_t kCountMax = 100'000;
  size_t count = 0;
  std::error_code ignored;
  for (const auto& account : fs::directory_iterator(system_path(folder), ignored))
    for (const auto& stream : fs::directory_iterator(account.path() / "streams", ignored)) {
      if (fs::exists(stream.path() / "meta.inf", ignored)) ++count;
      if (count == kCountMax) return count;
    }
  return count;
}

}  // namespace pipit
