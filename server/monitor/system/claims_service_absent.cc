// A build without nkeys has no operator mode.
#include "server/monitor/system/claims_service.h"

namespace pipit {

std::shared_ptr<ClaimsService> open_claims_service(Broker&) { return nullptr; }

}  // namespace pipit
