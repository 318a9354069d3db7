// SystemAccount answers the requests for the server in every account, and publishes events in the
// system account. Each server has one, on reactor 0.
#pragma once
#include <string_view>
#include <vector>

#include "server/broker/server_stamp.h"
#include "server/parts/monitor/system/client_events.h"
#include "server/parts/monitor/system/system_services.h"

namespace pipit {

class SystemAccount {
 public:
  explicit SystemAccount(StatusSources& status);
  ~SystemAccount();
  SystemAccount(const SystemAccount&) = delete;

  // Call it before the reactors run, and after each reload.
  void take_settings();
  void drop_accounts(const std::vector<Account*>& removed) { services_.close_doors(removed); }
  // Publishes the event "LAMEDUCK" or "SHUTDOWN".
  void tell_end(std::string_view what) { events_.tell_end(what); }

 private:
  Broker& broker_;
  ServerStamp stamp_;
  ClientEvents events_;
  SystemServices services_;
};

}  // namespace pipit
