// Reads and writes the enumerations of stream and consumer configurations as JSON strings. Pure
// functions; any thread.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

#include "protocol/ascii.h"
#include "protocol/json_reader.h"
#include "protocol/quote.h"

namespace pipit::js {

// `words` names the values in order, with an empty word for a value without a name. nats-server
// compares the raw JSON text, so it rejects an escape or null like an unknown word.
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
