#include "server/parts/monitor/health_log.h"

#include "protocol/quote.h"
#include "server/accounts/account.h"

namespace pipit {
namespace {

// Names the account, because accounts may have streams and clients of the same name.
std::string health_heading(const HealthReason& reason, std::string_view title) {
  std::string text = "[";
  text.append(kind_name(reason.kind)).append("] ").append(title);
  if (!account_concerned(reason).empty() && reason.account != Accounts::kGlobal)
    text.append(" in account ").append(proto::quoted(reason.account));
  return text;
}

}  // namespace

std::string_view account_concerned(const HealthReason& reason) {
  using Kind = HealthReason::Kind;
  const bool of_disk = reason.kind == Kind::store || reason.kind == Kind::disk_full_soon ||
                       reason.kind == Kind::disk_full_later;
  return of_disk ? std::string_view() : reason.account;
}

std::string health_start_line(const HealthReason& reason) {
  std::string line = reason.is_trouble() ? "Health: in trouble: " : "Health: needs attention: ";
  line.append(health_heading(reason, reason.what)).append(".");
  for (const std::string* const sentences : {&reason.more, &reason.todo})
    if (!sentences->empty()) line.append(" ").append(*sentences);
  return line;
}

std::string health_end_line(const HealthReason& reason) {
  return "Health: over: " + health_heading(reason, reason.text);
}

}  // namespace pipit
