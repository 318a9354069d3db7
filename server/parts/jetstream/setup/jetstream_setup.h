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

// Opens the store, gives each reactor a JsHost for every account that has JetStream, and recovers the
// streams.
Result<std::unique_ptr<js::JetStream>> open_jetstream(Broker& broker, size_t descriptors);
// The reactors run.
void start_jetstream(Broker& broker, js::JetStream& jetstream);
// [any thread] What Options::account_options say has changed.
void take_jetstream_options(Broker& broker, js::JetStream& jetstream);

// [a reactor]
bool has_jetstream(const Broker& broker, std::string_view account);
bool has_stream(const Broker& broker, std::string_view account, std::string_view name);

}  // namespace pipit
