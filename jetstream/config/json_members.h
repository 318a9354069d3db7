// What the configurations of streams and consumers have in common as JSON: enumerations that are
// written as words. Pure; any thread.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

#include "protocol/ascii.h"
#include "protocol/json_reader.h"
#include "protocol/quote.h"

namespace pipit::js {

// Words of an enumeration in the order of its values. nats-server compares the text between the
// commas, so that an escape or a null is as wrong as an unknown word. An empty word is for values
// that have none.
template <class Enum, size_t N>
void read_enum(proto::JsonReader& json, Enum& out, const std::string_view (&words)[N],
               bool any_case = false) {
  const std::string_view raw = json.raw();
  const std::string text = any_case ? proto::lowered(raw) : std::string(raw);
  for (size_t i = 0; i < N; ++i)
    if (!words[i].empty() && text.size() == words[i].size() + 2 && text.front() == '"' &&
        std::string_view(text).substr(1, words[i].size()) == words[i]) {
      out = static_cast<Enum>(i);
      return;
    }
  json.abort("can not unmarshal " + proto::quoted(raw));
}

template <class Enum, size_t N>
std::string_view word(Enum value, const std::string_view (&words)[N]) {
  return words[static_cast<size_t>(value)];
}

}  // namespace pipit::js
