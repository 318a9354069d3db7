// Recognises the messages of key-value buckets and object stores. Several users may share one, each with its own keys. Pure.
#pragma once
#include <string_view>

namespace pipit::js {

// Also true after the prefix of a domain or an import.
inline bool is_bucket_subject(std::string_view subject) {
  for (size_t at = subject.find('$'); at != std::string_view::npos; at = subject.find('$', at + 1))
    if (subject.substr(at).starts_with("$KV.") || subject.substr(at).starts_with("$O."))
      return true;
  return false;
}

}  // namespace pipit::js
