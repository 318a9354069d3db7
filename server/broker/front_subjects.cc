#include "server/broker/front_subjects.h"

#include <algorithm>
#include <string_view>

#include "protocol/sender_headers.h"

namespace pipit {

bool changes_bans_bucket(std::string_view subject) {
  constexpr std::string_view kWrites = "$KV.PIPIT_BANS.", kApi = ".API.";
  constexpr std::string_view kChanges[] = {"STREAM.CREATE.",     "STREAM.UPDATE.",
                                           "STREAM.DELETE.",     "STREAM.PURGE.",
                                           "STREAM.MSG.DELETE.", "STREAM.RESTORE."};
  if (subject.starts_with("$JS.")) {
    const size_t api = subject.find(kApi);
    if (api == std::string_view::npos) return false;
    subject.remove_prefix(api + kApi.size());
    if (subject.ends_with(".KV_PIPIT_BANS") &&
        std::ranges::any_of(kChanges, [subject](auto each) { return subject.starts_with(each); }))
      return true;
  }
  return subject.starts_with(kWrites);
}

bool leads_to_fronts_only(const proto::Message& message) {
  if (is_for_fronts_only(message.reply)) return true;
  if (message.headers().find("PIPIT") == std::string_view::npos) return false;
  for (proto::LenientHeaders lines(message.headers()); lines.next();)
    if (std::ranges::any_of(proto::kDestinationHeaders,
                            [&](auto name) { return lines.is(name); }) &&
        is_for_fronts_only(lines.value()))
      return true;
  return false;
}

}  // namespace pipit
