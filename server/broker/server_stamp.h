// ServerStamp: which server says something, and when: the "server" of everything that the system account
// gets. One thread.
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

  // An object.
  void write(proto::JsonWriter& json);
  // The beginning of an event's JSON, up to the comma behind "server". `type`: "client_connect".
  std::string begin_event(std::string_view type);
  // The part of it that a request for identities alone gets.
  void write_identity(proto::JsonWriter& json) const;

 private:
  const Broker& broker_;
  uint64_t seq_ = 0;
};

}  // namespace pipit
