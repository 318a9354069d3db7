// How JetStream is set up on a broker whose reactors exist and do not run yet.
#pragma once
#include <memory>
#include <string>
#include <string_view>

#include <pipit/result.h>

namespace pipit {

struct Broker;
namespace js {
class JetStream;
}

// A build without JetStream has this seam and nothing behind it (jetstream_absent.cc).
struct CloseJetStream {
  void operator()(js::JetStream* jetstream) const;
};
using JetStreamOwner = std::unique_ptr<js::JetStream, CloseJetStream>;

// Opens the store, gives each reactor a JsHost for every account that has JetStream, and recovers the
// streams.
Result<JetStreamOwner> open_jetstream(Broker& broker);
// The reactors run.
void start_jetstream(Broker& broker, js::JetStream& jetstream);
// [that reactor's thread] Before clients are closed: answers those who wait for messages.
void tell_jetstream_clients(js::JetStream& jetstream, size_t reactor);
// [any thread] What Options::account_options say has changed.
void take_jetstream_options(Broker& broker, js::JetStream& jetstream);
// The answer to a request of the API, by its subject behind "$JS.API.", in an account that has no
// JetStream. Empty: nobody answers that.
std::string refuse_jetstream(std::string_view endpoint, bool in_system_account);
// No client is left, and the reactors still run.
void begin_stop_jetstream(js::JetStream& jetstream);

// [a reactor]
bool has_jetstream(const Broker& broker, std::string_view account);
bool has_stream(const Broker& broker, std::string_view account, std::string_view name);
bool has_consumer(const Broker& broker, std::string_view account, std::string_view stream,
                  std::string_view name);

}  // namespace pipit
