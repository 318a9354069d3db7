#include "server/parts/monitor/system/other_servers.h"

namespace pipit {
namespace {

constexpr int64_t kServerSilenceNs = 90'000'000'000;

}  // namespace

bool OtherServers::note(std::string_view subject, int64_t now_ns) {
  constexpr std::string_view kEvents = "$SYS.SERVER.";
  if (!subject.starts_with(kEvents)) return false;
  subject.remove_prefix(kEvents.size());
  const std::string id(subject.substr(0, subject.find('.')));
  const std::string_view event = subject.substr(id.size());
  if (event == ".SHUTDOWN") last_heard_ns_.erase(id);
  return event == ".STATSZ" && id != own_id_ && last_heard_ns_.insert_or_assign(id, now_ns).second;
}

size_t OtherServers::count(int64_t now_ns) {
  std::erase_if(last_heard_ns_,
                [now_ns](const auto& server) { return now_ns - server.second > kServerSilenceNs; });
  return last_heard_ns_.size();
}

}  // namespace pipit
