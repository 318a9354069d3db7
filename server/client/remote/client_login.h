// Connects a client to one server, and builds its CONNECT message.
#pragma once
#include <memory>
#include <string>
#include <string_view>

#include "pipit/connect.h"
#include "server/dial/dialer.h"

namespace pipit {

// A connection on which the server has sent its INFO, and the CONNECT that answers it.
struct Greeted {
  std::shared_ptr<Dialed> dialed;
  std::string connect;
};

// Connects and reads INFO. It blocks, so do not call it on an event loop.
Result<Greeted> dial_as_client(Dialer& dialer, const LeafUrl& url, const ConnectOptions& options);

// The Error for the text of a server's -ERR, without its quotes.
Error server_error(std::string_view text);

}  // namespace pipit
