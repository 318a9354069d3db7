// The backup of one stream in the folder that `nats backup account` writes: read entry by entry, and replaced by another.
// It waits for the disk.
#pragma once
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/transfer/archived_consumer.h"
#include "pipit/result.h"

namespace pipit {

struct BackedUpMessage {
  std::string subject, headers, payload;
};

class BackupFile {
 public:
  BackupFile(const std::string& folder, std::string_view stream);

  bool exists() const;
  Result<void> read(const std::function<void(const BackedUpMessage&)>& take) const;
  // Each may change what it is given; null: nothing changes. The file is replaced when the new one is on the disk.
  Result<void> rewrite(const std::function<void(std::vector<js::ArchivedConsumer>&)>& consumers,
                       const std::function<void(BackedUpMessage&)>& message) const;

 private:
  const std::string path_;
};

}  // namespace pipit
