// ServerStamp: writes the "server" field of system account messages, which has the server's
// identity and the time. One thread.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/json_writer.h"

namespace pipit {

struct Broker;

class ServerStamp {
 public:
  explicit ServerStamp(const Broker& broker) : broker_(broker) {}

  // Writes the stamp as a JSON object.
  void write(proto::JsonWriter& json);
  // Returns the start of an event's JSON, through the comma after "server". An example of `type` is
  // "client_connect".
  std::string begin_event(std::string_view type);
  // Writes only the fields that identify the server.
  void write_identity(proto::JsonWriter& json) const;

 private:
  const Broker& broker_;
  uint64_t seq_ = 0;
};

}  // namespace pipit
