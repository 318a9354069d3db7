// ConfigOrigins: where a configuration said what an Options holds, for errors that are found after
// it was read: keys that contradict each other, files and addresses that cannot be had, what a
// reload cannot change.
//
// A place is known by the path of its field, as "authorization.users[3].password" (option_fields.h),
// so that it is found in any copy of the options, also in lists, and by whatever alias the file has
// named the key. Options and ProcessOptions carry all of it along; immutable from then on. What a flag
// or a program has changed since is not the file's word any more and has no place.
//
// Every error about a value begins with place_of() its field; tests/server/config_positions_test.py checks each key.
//
// There may be 100,000 users, so paths and what was read are kept as hashes.
#pragma once
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <typeinfo>
#include <utility>
#include <vector>

#include "server/config/config.h"
#include "server/config/config_value.h"

namespace pipit {

struct ConfigOrigins {
  struct Place {
    uint64_t path;      // of the field
    uint64_t value;     // that was read
    ConfigPosition at;  // without a file: none said it
  };
  // Places of the fields of an Options or a ProcessOptions.
  class Places {
   public:
    void set(std::vector<Place> all) { all_ = std::move(all); }
    // [any thread] Null: there is none.
    const Place* find(uint64_t path) const;

   private:
    // By path from the first look-up on: most configurations have no fault.
    mutable std::vector<Place> all_;
    mutable std::once_flag sorted_;
  };
  ConfigFiles files;  // where `at` points to
  Places places, process_places;
  std::map<std::string, std::string> environment;  // see ConfigParser::environment_texts()

  // While a configuration is read: the options so far, and the places of their fields, by address. A
  // list has room for its elements before their fields are noted: see ConfigReader::make_room().
  Options options;
  ProcessOptions process;
  struct Noted {
    const void* field;
    ConfigPosition at;
  };
  std::vector<Noted> noted;
  // The `size` bytes at the address `from` have moved to `to`.
  void move_notes(uintptr_t from, size_t size, const void* to);
  // Makes places of what is noted. The options may be moved away behind it.
  void settle();
};

// Returns where the `field` of `now` was read; null: it holds something else now, or
// nothing was read.
const ConfigOrigins::Place* as_read(const Options& now, const void* field,
                                    const std::type_info& type);
const ConfigOrigins::Place* as_read(const ProcessOptions& now, const void* field,
                                    const std::type_info& type);

// Whether `field` of `now` holds what was read, or what it held where nothing was said of it. Not for fields
// of a list's element.
template <class Owner, class Field>
bool is_as_read(const Owner& now, const Field& field) {
  return as_read(now, &field, typeid(Field)) != nullptr;
}

// Where a configuration said `field`, which lies in `now`, or else one of `others`; null: none did.
template <class Owner, class Field, class... Others>
const ConfigPosition* position_of(const Owner& now, const Field& field, const Others&... others) {
  const ConfigOrigins::Place* const read = as_read(now, &field, typeid(Field));
  if (read != nullptr && read->at.file != nullptr) return &read->at;
  if constexpr (sizeof...(others) > 0) return position_of(now, others...);
  return nullptr;
}

// "file:line:column: text", or the text alone where `at` is null.
std::string error_at(const ConfigPosition* at, std::string_view text);
// What an error about `field` of `now` begins with; nothing, if no configuration said it.
template <class Owner, class Field>
std::string place_of(const Owner& now, const Field& field) {
  return error_at(position_of(now, field), "");
}
// An error about two keys that do not go together: said of the first, and where the other stands.
std::string contradiction(const ConfigPosition* at, const ConfigPosition* other,
                          std::string_view text);

}  // namespace pipit
