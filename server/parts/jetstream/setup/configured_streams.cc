#include "server/parts/jetstream/setup/configured_streams.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/config/stream_config_check.h"
#include "jetstream/config/stream_config_json.h"
#include "jetstream/jetstream.h"
#include "jetstream/setup/consumer_limits.h"
#include "protocol/json_writer.h"
#include "protocol/quote.h"
#include "server/accounts/account.h"
#include "server/broker/broker.h"
#include "server/client/js_api/stream_records.h"
#include "server/config/config.h"
#include "server/config/config_origins.h"
#include "server/parts/jetstream/setup/declared_streams.h"
#include "server/parts/jetstream/setup/jetstream_accounts.h"
#include "server/parts/jetstream/setup/outbox_stream.h"
#include "server/parts/jetstream/setup/stream_requests.h"
#include "transport/platform/clock.h"

namespace pipit {
namespace {

struct WantedStream {
  const std::string* text;  // in the options, which know its place in the configuration
  js::StreamConfig config;
  std::string fault;
};

std::string_view global_if_empty(const std::string& account) {
  return account.empty() ? Accounts::kGlobal : std::string_view(account);
}

bool lists_streams(const auto& block) { return !block.streams.empty() || !block.buckets.empty(); }

std::string stream_fault(const Options& options, const WantedStream& stream, std::string_view why) {
  return place_of(options, *stream.text) + "stream " + proto::quoted(stream.config.name) + ": " +
         std::string(why);
}

// `own` is the account's entry in the options, or null.
std::vector<WantedStream> read_wanted(const Options& options, std::string_view account,
                                      const AccountOptions* own) {
  std::vector<WantedStream> wanted;
  std::set<std::string> names;
  const auto add = [&](const std::vector<std::string>& texts,
                       decltype(&read_declared_stream) read) {
    for (const std::string& text : texts) {
      WantedStream& stream = wanted.emplace_back(WantedStream{&text, {}, {}});
      stream.fault = read(text, stream.config);
      if (stream.fault.empty() && !names.insert(stream.config.name).second)
        stream.fault = "it is listed twice";
    }
  };
  if (account == global_if_empty(options.jetstream.account)) {
    add(options.jetstream.streams, read_declared_stream);
    add(options.jetstream.buckets, read_declared_bucket);
  }
  if (own != nullptr) {
    add(own->jetstream.streams, read_declared_stream);
    add(own->jetstream.buckets, read_declared_bucket);
  }
  return wanted;
}

// Finds the order in which the streams of one account can be created and updated, by trying it on a copy of their
// configurations with the checks of the API.
class StreamPlan {
 public:
  // `reserved` counts what the planned streams reserve, and is shared by the plans of all accounts.
  StreamPlan(const Options& options, std::string_view account, std::vector<js::SetupRef> existing,
             const js::AccountLimits& limits, const js::ServerLimits& server,
             js::ReservedBytes& reserved)
      : existing_(std::move(existing)), streams_(reserved), context_{streams_, limits, server} {
    const int64_t memory = reserved.memory, file = reserved.file;
    for (const js::SetupRef& stream : existing_) {
      const auto config = std::make_shared<js::StreamConfig>(stream->config);
      // If its outbox is still configured, the loop below brings the subjects back.
      if (config->metadata.contains(js::kOutboxKey)) config->subjects.clear();
      streams_.put(config);
    }
    for (const LeafRemote& remote : options.leafnodes.remotes) {
      if (remote.outbox.subjects.empty() || global_if_empty(remote.account) != account) continue;
      const auto config = std::make_shared<js::StreamConfig>();
      (void)read_declared_stream(write_stream_config(outbox_stream(remote.outbox)), *config);
      // An outbox whose max_bytes cannot fit works without it, and reserves nothing.
      if (config->max_bytes > server.max_storage ||
          (limits.max_storage >= 0 && config->max_bytes > limits.max_storage))
        config->max_bytes = -1;
      streams_.put(config);
    }
    // The existing streams were already counted.
    reserved.memory = memory;
    reserved.file = file;
  }

  // Returns the streams that change, in their order. Those that are refused stay in `wanted`, with their `fault`.
  std::vector<WantedStream> order(std::vector<WantedStream>& wanted) {
    std::vector<WantedStream> changes, unreadable, waiting;
    // A mirror takes a setting from its origin, so it comes last.
    for (const bool mirrors : {false, true})
      for (const WantedStream& stream : wanted)
        if (stream.config.mirror.has_value() == mirrors)
          (stream.fault.empty() ? waiting : unreadable).push_back(stream);
    // A stream may need a subject or storage that a later one releases.
    for (size_t before = SIZE_MAX; waiting.size() < before;) {
      before = waiting.size();
      for (WantedStream& stream : std::exchange(waiting, {})) {
        const auto checked = std::make_shared<js::StreamConfig>(stream.config);
        stream.fault = check(*checked);
        if (!stream.fault.empty()) {
          waiting.push_back(std::move(stream));
        } else if (!is_unchanged(*checked)) {
          streams_.put(checked);
          changes.push_back(std::move(stream));
        }
      }
    }
    wanted = std::move(unreadable);
    for (WantedStream& stream : waiting) wanted.push_back(std::move(stream));
    return changes;
  }

  // The store is not open, so a sealed stream is accepted although it cannot be created.
  void assume_sealed_streams_exist() { has_store_ = false; }

 private:
  bool is_unchanged(const js::StreamConfig& config) const {
    const js::StreamConfig* const old = streams_.find(config.name);
    return old != nullptr && js::same_stream(*old, config);
  }

  // Fills in the defaults. Returns why the API would refuse it, or an empty text.
  std::string check(js::StreamConfig& config) const {
    const std::string name = config.name;
    const js::StreamConfig* const old = streams_.find(name);
    if (old != nullptr && old->metadata.contains(js::kOutboxKey))
      return "this is the stream of an outbox";
    std::optional<js::ApiError> error;
    if (old == nullptr) {
      bool exists = false;
      config.sealed = config.sealed && has_store_;
      error = js::check_create(context_, name, config, exists);
    } else {
      error = js::check_config(context_, config);
      // An unchanged stream needs no room, so a fuller disk does not prevent the start.
      if (!error && is_unchanged(config)) return {};
      if (!error) error = js::check_update(context_, name, config);
      for (const js::SetupRef& stream : existing_)
        if (!error && stream->name() == name && stream->consumers != nullptr)
          error = js::check_consumer_limits(*stream, config.consumer_limits);
    }
    return error ? error->description : std::string();
  }

  const std::vector<js::SetupRef> existing_;
  js::StandingStreams streams_;
  const js::CheckContext context_;
  bool has_store_ = true;
};

// `running` is null if the store is not open. Limits that depend on the machine are then ignored.
js::ServerLimits server_limits(const JetStreamOptions& options, const js::StoreLimits* running) {
  js::ServerLimits limits{INT64_MAX, INT64_MAX, options.duplicate_window_max_ns};
  if (running != nullptr) {
    limits.max_memory = running->memory;
    limits.max_storage = running->file;
  }
  if (options.max_memory_store >= 0) limits.max_memory = options.max_memory_store;
  if (options.max_file_store >= 0) limits.max_storage = options.max_file_store;
  return limits;
}

// Returns an error text if the streams of the top-level `jetstream` block belong to no account.
std::string_view fault_of_owner(const Options& options) {
  const std::string& owner = options.jetstream.account;
  const bool others = std::ranges::any_of(options.account_options, [&](const AccountOptions& each) {
    return each.jetstream.enabled && each.name != global_if_empty(owner);
  });
  // A file sets `account` to the first account that has JetStream.
  if (others && (owner.empty() || position_of(options, owner) != nullptr))
    return "list it in the jetstream block of the account that it belongs to";
  if (owner.empty() && options.operators.enabled())
    return "in operator mode the global account has no JetStream";
  return {};
}

// How many messages have left the stream so far. With `max_age_ns` it includes the older ones, which the stream deletes soon.
uint64_t removed_messages(const js::StreamSetup& stream, int64_t max_age_ns = 0) {
  if (max_age_ns > 0)
    if (const auto from = stream.store->first_since(stream.id, net::unix_clock_ns() - max_age_ns))
      if (const auto kept = stream.store->count(stream.id, {}, from.value()))
        return kept.value().through - kept.value().messages;
  const auto state = stream.store->state(stream.id);
  return state ? state.value().last_seq - state.value().messages : 0;
}

Result<void> write_stream(Broker& broker, js::Manager& manager, const js::StreamConfig& config) {
  const js::SetupRef old = manager.catalogue().find(config.name);
  const uint64_t removed_before = old == nullptr ? 0 : removed_messages(*old);
  std::string body;
  proto::JsonWriter json(body);
  js::write_stream_config(json, config);
  PIPIT_TRY(create_or_update_stream(manager, config.name, body));
  const std::string named = "Stream " + proto::quoted(config.name) + " of account " +
                            proto::quoted(manager.settings().account);
  broker.log.line(LogLevel::info, named + (old == nullptr ? " was created" : " was updated"));
  if (old == nullptr) return {};
  const uint64_t removed =
      removed_messages(*old, config.max_age_ns == old->config.max_age_ns ? 0 : config.max_age_ns);
  if (removed > removed_before)
    broker.log.line(LogLevel::warning, named + ": its new limits delete " +
                                           std::to_string(removed - removed_before) + " messages");
  return {};
}

// A declared stream: its account, and its text in the options.
using Declaration = std::pair<std::string, std::string>;

// Like check_configured_streams(), but ignores JetStream's errors for the `excused` streams.
Result<void> check_streams(const Options& options, const js::JetStream* jetstream,
                           const std::set<Declaration>& excused) {
  ConfigFaults faults;
  js::ReservedBytes reserved;
  if (jetstream != nullptr) {
    reserved.memory = jetstream->reserved(js::StorageKind::memory);
    reserved.file = jetstream->reserved(js::StorageKind::file);
  }
  const js::ServerLimits server = server_limits(
      options.jetstream, jetstream == nullptr ? nullptr : jetstream->settings().max.get());
  const auto check = [&](const std::string& account, const AccountOptions* own) {
    std::vector<WantedStream> wanted = read_wanted(options, account, own);
    if (wanted.empty()) return;
    const bool is_owner = account == global_if_empty(options.jetstream.account);
    std::string_view homeless;
    if (!options.jetstream.enabled || (!is_owner && !own->jetstream.enabled))
      homeless = "JetStream is not enabled";
    else if (is_owner && lists_streams(options.jetstream))
      homeless = fault_of_owner(options);
    if (!homeless.empty())
      return faults.errors.push_back(stream_fault(options, wanted.front(), homeless));
    StreamPlan plan(
        options, account,
        jetstream == nullptr ? std::vector<js::SetupRef>() : jetstream->streams_of(account),
        own == nullptr ? js::AccountLimits() : jetstream_limits(own->jetstream), server, reserved);
    if (jetstream == nullptr) plan.assume_sealed_streams_exist();
    plan.order(wanted);
    for (const WantedStream& stream : wanted)
      if (!excused.contains({account, *stream.text}))
        faults.errors.push_back(stream_fault(options, stream, stream.fault));
  };
  const std::string owner(global_if_empty(options.jetstream.account));
  if (std::ranges::find(options.account_options, owner, &AccountOptions::name) ==
      options.account_options.end())
    check(owner, nullptr);
  for (const AccountOptions& account : options.account_options) check(account.name, &account);
  return faults.result("jetstream");
}

}  // namespace

bool configures_streams(const Options& options) {
  return lists_streams(options.jetstream) ||
         std::ranges::any_of(
             options.account_options,
             [](const AccountOptions& each) { return lists_streams(each.jetstream); }) ||
         std::ranges::any_of(options.leafnodes.remotes,
                             [](const LeafRemote& each) { return !each.outbox.subjects.empty(); });
}

std::set<std::string> declared_stream_names(const Settings& settings, const std::string& account) {
  std::set<std::string> names;
  for (const WantedStream& stream :
       read_wanted(settings.options, account, settings.options_of_account(account)))
    names.insert(stream.config.name);
  return names;
}

Result<void> check_configured_streams(const Options& options, const js::JetStream* jetstream) {
  return check_streams(options, jetstream, {});
}

Result<void> check_reloaded_streams(const Broker& broker, const Options& options,
                                    const js::JetStream* jetstream) {
  if (check_streams(options, jetstream, {})) return {};
  const std::shared_ptr<const Settings> running = broker.settings();
  std::map<std::string, std::set<std::string>> unapplied;  // the names, by account
  for (const auto& each : broker.incidents.unapplied_streams())
    unapplied[each.account].insert(each.stream);
  std::set<Declaration> reported;
  for (const auto& [account, names] : unapplied)
    for (const WantedStream& stream :
         read_wanted(running->options, account, running->options_of_account(account)))
      if (names.contains(stream.config.name)) reported.emplace(account, *stream.text);
  PIPIT_TRY(check_streams(options, jetstream, reported));
  // The next start has to accept these options, too.
  return check_streams(options, nullptr, {});
}

void settle_configured_streams(Broker& broker, js::Manager& manager) {
  settle_outbox_streams(broker, manager);
  const std::shared_ptr<const Settings> settings = broker.settings();
  const Options& options = settings->options;
  const std::string& account = manager.settings().account;
  std::vector<WantedStream> wanted =
      read_wanted(options, account, settings->options_of_account(account));
  if (wanted.empty()) return broker.incidents.set_unapplied_streams(account, {});
  // The API checks the server's storage limits.
  js::ReservedBytes reserved;
  StreamPlan plan(options, account, manager.catalogue().all(), manager.settings().account_limits(),
                  {INT64_MAX, INT64_MAX, options.jetstream.duplicate_window_max_ns}, reserved);
  std::vector<Incidents::UnappliedStream> unapplied;
  const auto report = [&](const WantedStream& stream, std::string_view why) {
    const std::string fault = stream_fault(options, stream, why);
    broker.log.line(LogLevel::error, fault + "; its configuration is not applied");
    unapplied.push_back({account, stream.config.name, fault});
  };
  for (const WantedStream& stream : plan.order(wanted)) {
    // Startup has already logged why this stream could not be opened. The other streams are still
    // served.
    if (!manager.catalogue().why_unopened(stream.config.name).empty()) continue;
    if (const auto written = write_stream(broker, manager, stream.config); !written.ok())
      report(stream, written.error().text);
  }
  for (const WantedStream& stream : wanted) report(stream, stream.fault);
  broker.incidents.set_unapplied_streams(account, unapplied);
  // An outbox may have been waiting for subjects that these updates have released.
  settle_outbox_streams(broker, manager);
}

}  // namespace pipit
