// The streams and buckets that the options list: checks them, and creates or updates them. None is ever deleted.
#pragma once
#include <set>
#include <string>

#include "pipit/options.h"
#include "pipit/result.h"

namespace pipit {

struct Broker;
struct Settings;
namespace js {
class JetStream;
class Manager;
}  // namespace js

// True if `options` list a stream, a bucket or an outbox.
bool configures_streams(const Options& options);
// The streams that the settings list for an account, including those of its buckets.
std::set<std::string> declared_stream_names(const Settings& settings, const std::string& account);

// [any thread] Errc::invalid_config: JetStream would refuse some of them. The text has a line for each, with its place in
// the configuration. `jetstream` is null if the store is not open; then it counts as empty. Changes nothing.
Result<void> check_configured_streams(const Options& options, const js::JetStream* jetstream);
// Checks the options of a reload in the same way. A conflict with a stored stream is tolerated if
// health already reports it and its declaration has not changed.
Result<void> check_reloaded_streams(const Broker& broker, const Options& options,
                                    const js::JetStream* jetstream);

// Creates or updates the configured streams of the manager's account, including outbox streams.
// Unchanged streams are not written. If JetStream rejects a change, the stream is left unchanged,
// and the log and health report it. [before the reactors run, so that no publish comes too early,
// or on the worker of `manager`]
void settle_configured_streams(Broker& broker, js::Manager& manager);

}  // namespace pipit
