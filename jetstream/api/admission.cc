// What is asked for a stream -> what it becomes, or why not: the checks of its configuration.
#include <algorithm>

#include "jetstream/api/api.h"
#include "jetstream/config/job_keys.h"
#include "jetstream/config/memory_sizes.h"
#include "jetstream/config/stream_config_check.h"
#include "jetstream/setup/consumer_limits.h"
#include "protocol/quote.h"

namespace pipit::js {
namespace {

CheckContext context_of(const Settings& settings, const StandingStreams& streams, bool pedantic) {
  CheckContext context{streams, settings.account_limits(), {}, pedantic, settings.serves_mqtt};
  context.server.max_memory = settings.max->memory;
  context.server.max_storage = settings.max->file;
  context.server.duplicate_window_ns = settings.duplicate_window_max_ns();
  return context;
}

ApiOutcome check_memory(const Catalogue& catalogue, std::string_view stream) {
  const auto owner = catalogue.new_owner(stream);
  if (owner->may_start(kMemoryOfStream)) return {};
  return insufficient_memory(owner->refuse(kMemoryOfStream));
}

ApiOutcome check_receiver(Catalogue& catalogue, const StreamConfig& config) {
  if (ApiOutcome refused = check_job_keys(config)) return refused;
  std::string fault = catalogue.job_streams().receivers.find_conflict(config);
  for (const std::string& entry : letter_origins_of(config))
    if (const SetupRef origin = catalogue.find(entry.substr(0, entry.find('.')));
        origin && is_servers_own(origin->config))
      fault = "metadata " + std::string(kDeadLettersKey) + ": " + proto::quoted(entry) +
              " belongs to an outbox";
  if (fault.empty()) return {};
  return api_error(JsErr::stream_invalid_config, fault);
}

}  // namespace

ApiOutcome Api::create_checked(std::string_view name, StreamConfigRequest& request, SetupRef& out) {
  // One that is being restored stands among the others already.
  if (const auto* const there = catalogue_.find_set_aside(name)) return there->error;
  const CheckContext context = context_of(settings_, catalogue_.standing(), request.pedantic);
  StreamConfig& config = request.config;
  bool exists = false;
  if (ApiOutcome refused = check_create(context, name, config, exists)) return refused;
  if (exists) {
    out = catalogue_.find(config.name);
    return {};
  }
  if (ApiOutcome refused = check_receiver(catalogue_, config)) return refused;
  if (ApiOutcome refused = check_memory(catalogue_, config.name)) return refused;
  return catalogue_.create(std::move(config), clock_.wall_ns(), out);
}

ApiOutcome Api::update_checked(std::string_view name, StreamConfigRequest& request, SetupRef& out) {
  const CheckContext context = context_of(settings_, catalogue_.standing(), request.pedantic);
  if (const auto* const there = catalogue_.find_set_aside(name)) return there->error;
  if (ApiOutcome refused = check_update(context, name, request.config)) return refused;
  if (ApiOutcome refused = check_receiver(catalogue_, request.config)) return refused;
  const SetupRef old = catalogue_.find(request.config.name);
  if (ApiOutcome refused = check_consumer_limits(*old, request.config.consumer_limits))
    return refused;
  return catalogue_.update(*old, std::move(request.config), out);
}

// A backup may be of a stream that could not be created so: a sealed one.
ApiOutcome Api::restore_checked(std::string_view name, StreamConfig config, SetupRef& out) {
  const CheckContext context = context_of(settings_, catalogue_.standing(), false);
  if (config.name.empty()) config.name = name;
  if (config.name != name) return api_error(JsErr::stream_mismatch);
  if (name.find_first_of("\\/") != name.npos)
    return api_error(JsErr::name_contains_path_separators);
  if (!config.metadata.empty()) set_static_metadata(config);
  // An imported stream exists already, so it need not fit limits or origins that have changed since.
  const StandingStreams none;
  if (ApiOutcome refused =
          check_config(settings_.is_importing() ? CheckContext{none, {}, {}} : context, config))
    return refused;
  config.num_replicas = 1;  // it may come from a cluster
  if (context.streams.find(name) != nullptr || catalogue_.find_set_aside(name) != nullptr)
    return api_error(JsErr::name_exists_restore_failed);
  // Streams that move from nats-server keep what they had reserved there.
  if (!settings_.is_importing())
    if (ApiOutcome refused = check_account(context, config)) return refused;
  if (ApiOutcome taken = check_overlap(context.streams, config.subjects, name)) return taken;
  if (ApiOutcome refused = check_memory(catalogue_, config.name)) return refused;
  return catalogue_.begin_restore(std::move(config), clock_.wall_ns(), out);
}

}  // namespace pipit::js
