// A build without JetStream: left_out() has refused whoever asks for it, so there is none to open.
#include <functional>

#include "server/broker/broker.h"
#include "server/jetstream_host/setup/configured_streams.h"
#include "server/jetstream_host/setup/jetstream_accounts.h"
#include "server/jetstream_host/setup/jetstream_setup.h"
#include "server/jetstream_host/setup/outbox_stream.h"

namespace pipit {

std::string refuse_jetstream(std::string_view, bool) { return {}; }
void CloseJetStream::operator()(js::JetStream*) const {}
void start_jetstream(Broker&, js::JetStream&) {}
void tell_jetstream_clients(js::JetStream&, size_t) {}
void take_jetstream_options(Broker&, js::JetStream&) {}
void begin_stop_jetstream(js::JetStream&) {}
bool configures_streams(const Options&) { return false; }
Result<void> check_configured_streams(const Options&, const js::JetStream*) { return {}; }
Result<void> check_reloaded_streams(const Broker&, const Options&, const js::JetStream*) {
  return {};
}
void await_jetstream_accounts(Broker&, const std::function<void()>& then) { then(); }
void change_configured_streams(Broker&, const std::function<void()>& done) { done(); }
void count_waiting(const Broker&, OutboxInfo&) {}

Result<JetStreamOwner> open_jetstream(Broker&) {
  return Error{Errc::not_built, 0, "jetstream", "jetstream is left out of this build"};
}

bool has_jetstream(const Broker&, std::string_view) { return false; }
bool has_stream(const Broker&, std::string_view, std::string_view) { return false; }
bool has_consumer(const Broker&, std::string_view, std::string_view, std::string_view) {
  return false;
}

}  // namespace pipit
