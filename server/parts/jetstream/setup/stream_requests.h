// Creates or updates a stream that the server's configuration declares.
#pragma once
#include <string>

#include "jetstream/manager.h"
#include "pipit/result.h"
#include "protocol/jetstream/api_requests.h"
#include "server/client/js_api/stream_records.h"

namespace pipit {

// `body` is the stream's configuration in JSON. The thread is that of Manager::execute_here().
inline Result<void> create_or_update_stream(js::Manager& manager, const std::string& name,
                                            const std::string& body) {
  const auto request =
      manager.catalogue().find(name) != nullptr ? js::api::update_stream : js::api::create_stream;
  auto stream = read_stream_info(manager.execute_here(request(name, body)), "jetstream");
  if (!stream.ok()) return stream.take_error();
  return {};
}

}  // namespace pipit
