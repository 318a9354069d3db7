#include "protocol/jetstream/error_cause.h"

#include <algorithm>
#include <utility>

#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

Cause cause_of(uint16_t err_code, std::string_view description) {
  using enum JsErr;
  static constexpr JsErr kLimits[] = {account_resources_exceeded, insufficient_resources,
                                      memory_resources_exceeded, storage_resources_exceeded};
  static constexpr JsErr kOfStore[] = {store_failed,      stream_create,        stream_update,
                                       stream_delete,     stream_general,       purge_failed,
                                       msg_delete_failed, consumer_store_failed};
  // The store and the memory budget cannot include protocol/, so a test compares their texts with the literals.
  static constexpr std::pair<std::string_view, Cause> kTexts[] = {
      {"memory_limit leaves", Cause::memory_limit},
      {"maximum messages exceeded", Cause::stream_limit},
      {"maximum bytes exceeded", Cause::stream_limit},
      {"maximum messages per subject exceeded", Cause::subject_limit},
      {kFullDiskText, Cause::full_disk},
      {kDiskErrorText, Cause::disk_error},
      {kNoMessageText, Cause::no_message},
      {kBeyondEndText, Cause::no_message},
      {kDenyDeleteText, Cause::deny_delete}};
  if (std::ranges::count(kLimits, JsErr{err_code}) > 0) return Cause::storage_limit;
  if (std::ranges::count(kOfStore, JsErr{err_code}) > 0)
    for (const auto& [text, cause] : kTexts)
      if (description.find(text) != description.npos) return cause;
  return Cause::other;
}

}  // namespace pipit::js
