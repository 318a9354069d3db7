// FilterIndex: finds the consumers whose filters may match a subject, without asking all of them. A stream can have one
// consumer for each of many thousand devices.
//
// A filter is found by the hash of its literal tokens. A search costs one lookup for each arrangement of wildcards that is in
// use, and those are few.
//
// No I/O. One thread.
#pragma once
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "jetstream/consumer/lazy.h"
#include "pipit/result.h"
#include "protocol/subject.h"

namespace pipit::js {

template <class Owner>
class FilterIndex {
 public:
  // `filter` is a valid subject, with or without wildcards.
  void add(std::string_view filter, Owner* owner) {
    const Key key = key_of(filter);
    ++shapes_[key.shape];
    Owners& owners = owners_[key.hash];
    if (Owner* const older = std::exchange(owners.newest, owner))
      owners.older.make().push_back(older);
  }
  // Requires: add() was called with the same arguments.
  void remove(std::string_view filter, Owner* owner) {
    const Key key = key_of(filter);
    if (--shapes_[key.shape] == 0) shapes_.erase(key.shape);
    const auto entry = owners_.find(key.hash);
    PIPIT_ASSERT(entry != owners_.end());
    auto& [newest, older] = entry->second;
    if (!older) return void(owners_.erase(entry));
    Owner** place = &newest;
    if (newest != owner) {
      const auto found = std::find(older->begin(), older->end(), owner);
      PIPIT_ASSERT(found != older->end());
      place = &*found;
    }
    *place = older->back();
    older->pop_back();
    if (older->empty()) older.reset();
  }

  // Calls `visit(Owner&)` until it returns true, and returns whether it did. Every owner of a filter that matches is visited.
  // Others may be, too, and an owner may be visited twice. `visit` must not change the index.
  template <class Visit>
  bool find(std::string_view subject, const Visit& visit) const {
    proto::Tokens tokens;
    if (shapes_.empty() || !tokens.split(subject)) return false;
    for (const auto& [shape, filters] : shapes_) {
      const auto entry = owners_.find(hash_of(tokens, shape));
      if (entry == owners_.end()) continue;
      const auto& [newest, older] = entry->second;
      if (visit(*newest)) return true;
      if (!older) continue;
      for (auto at = older->rbegin(); at != older->rend(); ++at)
        if (visit(**at)) return true;
    }
    return false;
  }

 private:
  using Shape = uint64_t;  // a bit for each literal among the first 64 tokens
  static constexpr size_t kShapeTokens = 64;
  // Most filters have one owner. The others are in an array, where remove() passes thousands in a microsecond.
  struct Owners {
    Owner* newest = nullptr;
    Lazy<std::vector<Owner*>> older;  // not empty, if it exists
  };
  struct Key {
    Shape shape = 0;
    uint64_t hash = 0;
  };

  static uint64_t hash_of(const proto::Tokens& tokens, Shape shape) {
    constexpr uint64_t kOddFactor = 0x9e3779b97f4a7c15;
    uint64_t hash = shape;
    for (size_t i = 0; i < std::min(tokens.size(), kShapeTokens); ++i)
      if ((shape >> i & 1) != 0)
        hash = hash * kOddFactor + std::hash<std::string_view>()(tokens[i]);
    return hash;
  }
  static Key key_of(std::string_view filter) {
    proto::Tokens tokens;
    (void)tokens.split(filter);
    Shape shape = 0;
    for (size_t i = 0; i < std::min(tokens.size(), kShapeTokens); ++i)
      if (tokens[i] != "*" && tokens[i] != ">") shape |= Shape{1} << i;
    return {shape, hash_of(tokens, shape)};
  }

  std::map<Shape, size_t> shapes_;  // the number of filters of each shape
  std::unordered_map<uint64_t, Owners> owners_;
};

}  // namespace pipit::js
