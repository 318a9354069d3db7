#include "protocol/stored_headers.h"

#include <charconv>

namespace pipit::proto {

std::optional<StoredHeaders> StoredHeaders::read(std::string_view block) {
  // This is the first header that the stream appends. The values after it contain no spaces.
  const size_t begin = block.rfind("Nats-Stream: ");
  if (begin == block.npos) return std::nullopt;
  const auto value = [added = block.substr(begin)](std::string_view name) {
    const size_t at = added.find(name);
    if (at == added.npos) return std::string_view();
    const std::string_view rest = added.substr(at + name.size());
    return rest.substr(0, rest.find("\r\n"));
  };
  StoredHeaders headers{block.substr(0, begin), value("\nNats-Subject: "),
                        value("\nNats-Time-Stamp: ")};
  const std::string_view digits = value("\nNats-Sequence: ");
  std::from_chars(digits.data(), digits.data() + digits.size(), headers.seq);
  return headers;
}

}  // namespace pipit::proto
