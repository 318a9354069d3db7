#include "server/process/sharing/shared_drive.h"

namespace pipit {

Result<std::unique_ptr<Drive>> make_shared_drive(ReactorLoops& /*loops*/,
                                                 std::unique_ptr<SharingRule> /*rule*/) {
  return std::unique_ptr<Drive>();
}

}  // namespace pipit
