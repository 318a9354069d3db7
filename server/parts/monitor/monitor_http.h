// MonitorHttp: the monitoring endpoints, on reactor 0's loop. GET only, one small request head,
// JSON out. What it shows is gathered by mailbox from every reactor, so nothing is locked.
#pragma once
#include <functional>
#include <memory>
#include <string>

#include "pipit/result.h"
#include "transport/byte_stream.h"
#include "transport/loop.h"

namespace pipit {

struct StatusSources;

class MonitorHttp {
 public:
  // Makes a client of a stream that begins with a request for the WebSocket of the monitoring port.
  using ServePage = std::function<void(std::unique_ptr<net::ByteStream>)>;

  explicit MonitorHttp(StatusSources& status);
  ~MonitorHttp();
  MonitorHttp(const MonitorHttp&) = delete;

  Result<void> bind(const std::string& host, int port);       // [owner] before start()
  Result<void> start(net::Loop& loop, ServePage serve_page);  // [owner] before the loop runs
  void close();      // [loop's thread] also answers in flight
  int port() const;  // 0: not bound

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace pipit
