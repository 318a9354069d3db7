#include "server/parts/leaf/account_interest.h"

#include "protocol/sha256.h"
#include "server/accounts/account.h"
#include "server/broker/broker.h"
#include "server/broker/domain_prefix.h"

namespace pipit {
namespace {

constexpr size_t kLoopIdSize = 22;
constexpr const char* kServices[] = {"$SYS.REQ.USER.INFO", "$SYS.REQ.ACCOUNT.PING.CONNZ",
                                     "$SYS.REQ.ACCOUNT.PING.STATZ", "$SYS.REQ.SERVER.PING.CONNZ"};
// In the system account.
constexpr const char* kSystemServices[] = {"$SYS.REQ.SERVER.PING", "$SYS.REQ.SERVER.PING.*",
                                           "$SYS.REQ.ACCOUNT.*.*", "$SYS.SERVER.*.STATSZ",
                                           "$SYS.SERVER.*.SHUTDOWN"};

}  // namespace

std::string loop_subject(const Broker& broker, const Account& account) {
  return "$LDS." + proto::sha256_hex(broker.server_id + account.name).substr(0, kLoopIdSize);
}

std::set<std::string, std::less<>> fixed_interest(const Account& account, const Broker& broker,
                                                  const Options& options) {
  std::set<std::string, std::less<>> all(std::begin(kServices), std::end(kServices));
  all.insert(loop_subject(broker, account));
  if (account.name == broker.settings()->system_account()) {
    all.insert(std::begin(kSystemServices), std::end(kSystemServices));
    all.insert("$SYS.REQ.SERVER." + broker.server_id + ".*");
  }
  if (const Borders* const borders = account.borders()) {
    for (const auto& service : borders->services)
      if (service != nullptr) all.insert(service->local);
    if (borders->mappings != nullptr)
      borders->mappings->for_each_pattern([&](std::string_view from) { all.emplace(from); });
  }
  if (options.jetstream.enabled && !options.jetstream.domain.empty())
    for (const SubjectMapping& mapping : mappings_into_domain(options.jetstream.domain))
      all.insert(mapping.targets.front().subject);
  return all;
}

}  // namespace pipit
