#include "server/server_part.h"

#include "server/config/config_paths.h"
#include "server/config/left_out.h"

namespace pipit {

Result<PartList> complete_parts(PartList parts) {
  constexpr const char* kWhere = "Server::create_with";
  std::array<const PartType*, kPartNames.size()> by_id = {};
  while (!parts.empty()) {
    const PartType* const part = parts.back();
    parts.pop_back();
    if (part == nullptr) return Error{Errc::invalid_argument, 0, kWhere, "a part is null"};
    if (part->make == nullptr)
      return Error{Errc::not_built, 0, kWhere,
                   "the part " + std::string(name_of(part->id)) + " is left out of this build"};
    by_id[static_cast<size_t>(part->id)] = part;
    for (const auto brought : part->brings)
      if (brought != nullptr) parts.push_back(brought());
  }
  for (const PartType* const part : by_id)
    if (part != nullptr) parts.push_back(part);
  return parts;
}

PartSet ids_of(const PartList& parts) {
  PartSet ids;
  for (const PartType* const part : parts) ids.add(part->id);
  return ids;
}

void validate(const Options& options, const PartList& parts, ConfigFaults& faults) {
  if (validate_paths(options, faults)) {
    validate_core(options, ids_of(parts), faults);
    for (const PartType* const part : parts)
      if (part->validate != nullptr) part->validate(options, faults);
  }
  faults.hide_environment(options);
}

Result<void> check_options(const Options& options, const PartList& parts, const char* where) {
  ConfigFaults faults;
  validate(options, parts, faults);
  Result<void> checked = faults.result(where);
  if (checked || left_out(options, ids_of(parts)).empty()) return checked;
  Error error = checked.take_error();
  error.code = Errc::not_built;
  return error;
}

}  // namespace pipit
