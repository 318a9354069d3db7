#include "server/config/config_origins.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "protocol/spare_capacity.h"
#include "server/config/option_fields.h"

namespace pipit {
namespace {

using option_fields::has_table;
using option_fields::is_list_of_structs;
using option_fields::kTableFor;
using Texts = std::vector<std::string>;

// Paths of fields as hashes: that of a struct or list, and one step more.
inline uint64_t go_down(uint64_t path, uint64_t step) {
  path = (path ^ (step + 1)) * 0x9e3779b97f4a7c15;
  return path ^ path >> 29;
}
// To a field: by where it lies, which tells it apart from the others and costs nothing.
template <class Owner, class Field>
uint64_t go_down(uint64_t path, const Owner& owner, const Field& field) {
  return go_down(path, static_cast<uint64_t>(reinterpret_cast<const char*>(&field) -
                                             reinterpret_cast<const char*>(&owner)));
}

// Elements by which lists are told apart, as there may be 100,000.
constexpr size_t kToldApart = 64;

// The same for equal values. What errors never name is 0: functions, pointers.
template <class T>
uint64_t hash_of(const T& value) {
  uint64_t hash = 1;
  if constexpr (has_table<T>) {
    kTableFor<T>(
        [&](const auto&... field) { ((hash = go_down(hash, hash_of(value.*field.member))), ...); });
  } else if constexpr (std::is_convertible_v<T, std::string_view>) {
    return std::hash<std::string_view>()(value);
  } else if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
    return std::hash<T>()(value);
  } else if constexpr (requires { value.first, value.second; }) {
    return go_down(hash_of(value.first), hash_of(value.second));
  } else if constexpr (requires { value.begin() != value.end(); }) {
    size_t left = kToldApart;
    for (const auto& part : value)
      if (left-- > 0)
        hash = go_down(hash, hash_of(part));
      else
        break;
    hash = go_down(hash, value.size());
  } else {
    return 0;
  }
  return hash;
}

// Fields that the reader has noted. Made for look-ups that come in the order of addresses, as most do.
class NotedFields {
 public:
  using Noted = ConfigOrigins::Noted;
  explicit NotedFields(std::vector<Noted>& noted) : all_(noted) {
    std::ranges::stable_sort(all_, before_, &Noted::field);
  }
  size_t size() const { return all_.size(); }
  const ConfigPosition* find(const void* field) {
    const bool near = (next_ == all_.size() || !before_(all_[next_].field, field)) &&
                      (next_ == 0 || before_(all_[next_ - 1].field, field));
    if (!near)
      next_ = static_cast<size_t>(std::ranges::lower_bound(all_, field, before_, &Noted::field) -
                                  all_.begin());
    const ConfigPosition* found = nullptr;
    for (; next_ < all_.size() && all_[next_].field == field; ++next_) found = &all_[next_].at;
    return found;  // the last word
  }

 private:
  std::vector<Noted>& all_;
  size_t next_ = 0;
  std::less<const void*> before_;
};

// Visits lists only where something was noted, as they are long.
template <class T>
void name_places(const T& value, uint64_t path, bool in_list, NotedFields& noted,
                 std::vector<ConfigOrigins::Place>& places) {
  if constexpr (has_table<T>) {
    kTableFor<T>([&](const auto&... field) {
      (name_places(value.*field.member, go_down(path, value, value.*field.member), in_list, noted,
                   places),
       ...);
    });
  } else {
    // It has no table, and these are its only fields that errors name.
    if constexpr (std::is_same_v<T, AccountJetStream>) {
      for (const int64_t* const limit : {&value.max_memory, &value.max_store})
        name_places(*limit, go_down(path, value, *limit), true, noted, places);
      for (const Texts* const list : {&value.streams, &value.buckets})
        name_places(*list, go_down(path, value, *list), true, noted, places);
    }
    const ConfigPosition* const at = noted.find(&value);
    if (at != nullptr || !in_list)
      places.push_back({path, hash_of(value), at == nullptr ? ConfigPosition() : *at});
    if constexpr (is_list_of_structs<T> || std::is_same_v<T, Texts>) {
      // Few lists of texts have places for their elements.
      if (std::is_same_v<T, Texts> && (value.empty() || noted.find(value.data()) == nullptr))
        return;
      for (size_t i = 0; i < value.size(); ++i)
        name_places(value[i], go_down(path, i), true, noted, places);
    }
  }
}

template <class Owner>
std::vector<ConfigOrigins::Place> places_of(const Owner& owner, NotedFields& noted) {
  constexpr size_t kUnsaid = 256;  // fields outside lists, of which there are places anyway
  std::vector<ConfigOrigins::Place> places;
  places.reserve(noted.size() + kUnsaid);
  name_places(owner, 0, false, noted, places);
  // Some of the notes may belong to another owner, so the room for all of them can be too large.
  if (places.size() < places.capacity() / 2) release_spare_capacity(places);
  return places;
}

// The way to one field.
struct Search {
  const void* wanted;
  const std::type_info& type;
  // Once it is found:
  uint64_t path = 0;
  uint64_t value = 0;
};

template <class T>
bool lies_in(const std::vector<T>& list, const void* wanted) {
  const std::less<const void*> before;
  return !before(wanted, list.data()) && before(wanted, list.data() + list.size());
}

// Whether something in a T lies elsewhere in memory than the T itself.
template <class T>
constexpr bool has_lists() {
  if constexpr (is_list_of_structs<T>)
    return true;
  else if constexpr (has_table<T>)
    return kTableFor<T>([](const auto&... field) {
      return (has_lists<std::remove_cvref_t<decltype(std::declval<T>().*field.member)>>() || ...);
    });
  else
    return false;
}

template <class T>
bool find_value(const T& now, uint64_t path, Search& search);

// In which element, if it is in one of them.
template <class T>
bool find_element(const std::vector<T>& now, uint64_t path, Search& search) {
  if (lies_in(now, search.wanted)) {
    const size_t i = static_cast<size_t>(static_cast<const char*>(search.wanted) -
                                         reinterpret_cast<const char*>(now.data())) /
                     sizeof(T);
    return find_value(now[i], go_down(path, i), search);
  }
  if constexpr (has_lists<T>())
    for (size_t i = 0; i < now.size(); ++i)
      if (find_value(now[i], go_down(path, i), search)) return true;
  return false;
}

template <class T>
bool find_value(const T& now, uint64_t path, Search& search) {
  if constexpr (has_table<T>) {
    return kTableFor<T>([&](const auto&... field) {
      return (find_value(now.*field.member, go_down(path, now, now.*field.member), search) || ...);
    });
  } else {
    // The first field of a struct lies where the struct does: the type tells them apart.
    if (&now == search.wanted && typeid(T) == search.type) {
      search.path = path;
      search.value = hash_of(now);
      return true;
    }
    if constexpr (std::is_same_v<T, AccountJetStream>)
      return find_value(now.max_memory, go_down(path, now, now.max_memory), search) ||
             find_value(now.max_store, go_down(path, now, now.max_store), search) ||
             find_value(now.streams, go_down(path, now, now.streams), search) ||
             find_value(now.buckets, go_down(path, now, now.buckets), search);
    if constexpr (is_list_of_structs<T> || std::is_same_v<T, Texts>)
      return find_element(now, path, search);
    return false;
  }
}

template <class Owner>
const ConfigOrigins::Place* find_place(const Owner& now, const void* field,
                                       const std::type_info& type,
                                       const ConfigOrigins::Places& places) {
  Search search{field, type};
  if (!find_value(now, 0, search)) return nullptr;
  const ConfigOrigins::Place* const place = places.find(search.path);
  return place != nullptr && place->value == search.value ? place : nullptr;
}

}  // namespace

const ConfigOrigins::Place* ConfigOrigins::Places::find(uint64_t path) const {
  std::call_once(sorted_, [this] { std::ranges::sort(all_, {}, &Place::path); });
  const auto found = std::ranges::lower_bound(all_, path, {}, &Place::path);
  return found != all_.end() && found->path == path ? &*found : nullptr;
}

void ConfigOrigins::move_notes(uintptr_t from, size_t size, const void* to) {
  for (Noted& each : noted)
    if (const uintptr_t offset = reinterpret_cast<uintptr_t>(each.field) - from; offset < size)
      each.field = static_cast<const char*>(to) + offset;
}

void ConfigOrigins::settle() {
  NotedFields all(noted);
  places.set(places_of(options, all));
  process_places.set(places_of(process, all));
  noted = std::vector<Noted>();  // `= {}` would keep the capacity
}

const ConfigOrigins::Place* as_read(const Options& now, const void* field,
                                    const std::type_info& type) {
  if (now.origins == nullptr) return nullptr;
  return find_place(now, field, type, now.origins->places);
}

const ConfigOrigins::Place* as_read(const ProcessOptions& now, const void* field,
                                    const std::type_info& type) {
  if (now.origins == nullptr) return nullptr;
  return find_place(now, field, type, now.origins->process_places);
}

std::string error_at(const ConfigPosition* at, std::string_view text) {
  return at == nullptr ? std::string(text) : at->error(text);
}

std::string contradiction(const ConfigPosition* at, const ConfigPosition* other,
                          std::string_view text) {
  if (at == nullptr || other == nullptr) return error_at(at == nullptr ? other : at, text);
  return at->error(text) + "; see " + other->text();
}

}  // namespace pipit
