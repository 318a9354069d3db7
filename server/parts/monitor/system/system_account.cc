#include "server/parts/monitor/system/system_account.h"

#include "server/broker/broker.h"
#include "server/parts/monitor/status_sources.h"

namespace pipit {

SystemAccount::SystemAccount(StatusSources& status)
    : broker_(status.broker),
      stamp_(broker_),
      events_(status, stamp_),
      services_(status, stamp_, events_) {
  take_settings();
  broker_.system = &events_;
}

SystemAccount::~SystemAccount() { broker_.system = nullptr; }

void SystemAccount::take_settings() {
  services_.open_doors();
  events_.use(services_.system());
}

}  // namespace pipit
