#include "protocol/jetstream/stream_identity.h"

#include "protocol/rfc3339.h"
#include "protocol/short_hash.h"

namespace pipit::js {

std::string stream_identity(int64_t life_ns) {
  return proto::short_hash(proto::format_unix_ns(life_ns));
}

}  // namespace pipit::js
