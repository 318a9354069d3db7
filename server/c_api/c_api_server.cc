// The server's half of pipit/pipit.h.
#include <charconv>
#include <cstdio>
#include <optional>
#include <thread>
#include <vector>

#include "pipit_config.h"
#include "server/c_api/c_api.h"
#include "server/config/config.h"
#include "server/parts/built_parts.h"
#include "transport/platform/process.h"

namespace pipit::c {

static_assert(std::string_view(PIPIT_VERSION_STRING) == PIPIT_VERSION,
              "pipit/version.h and meson.build name different versions");
static_assert(static_cast<int>(Errc::invalid_argument) == PIPIT_INVALID_ARGUMENT);
static_assert(static_cast<int>(Errc::invalid_config) == PIPIT_INVALID_CONFIG);
static_assert(static_cast<int>(Errc::not_built) == PIPIT_NOT_BUILT);
static_assert(static_cast<int>(Errc::address) == PIPIT_ADDRESS);
static_assert(static_cast<int>(Errc::io) == PIPIT_IO);
static_assert(static_cast<int>(Errc::closed) == PIPIT_CLOSED);
static_assert(static_cast<int>(Errc::exhausted) == PIPIT_EXHAUSTED);
static_assert(static_cast<int>(Errc::denied) == PIPIT_DENIED);
static_assert(static_cast<int>(Errc::slow_consumer) == PIPIT_SLOW_CONSUMER);
static_assert(static_cast<int>(Errc::no_responders) == PIPIT_NO_RESPONDERS);
static_assert(static_cast<int>(Errc::timeout) == PIPIT_TIMEOUT);
static_assert(static_cast<int>(LogLevel::trace) == PIPIT_LOG_TRACE);
static_assert(static_cast<int>(ConnectionEvent::Kind::disconnected) == PIPIT_DISCONNECTED);
static_assert(static_cast<int>(Handover::websocket) == PIPIT_HANDOVER_WEBSOCKET);

int fail(pipit_error* err, const char* call, const Error& error) {
  if (err != nullptr) {
    err->code = static_cast<uint16_t>(error.code);
    err->sys_errno = error.api_error != 0 ? error.api_error : error.sys_errno;
    std::snprintf(err->text, sizeof err->text, "%s: %s", call, error.text.c_str());
  }
  return static_cast<int>(error.code);
}

int invalid(pipit_error* err, const char* call, const char* text) {
  return fail(err, call,
              {text == kClosedHandle ? Errc::closed : Errc::invalid_argument, 0, call, text});
}

const char* fault_of(const void* handle, bool has_callback,
                     std::initializer_list<pipit_str> texts) {
  if (handle == nullptr) return kNullHandle;
  if (!has_callback) return kNullCallback;
  for (const pipit_str text : texts)
    if (broken(text)) return kBroken;
  return nullptr;
}

const char* fault_of(const Pin& handle, bool has_callback, std::initializer_list<pipit_str> texts) {
  return handle == nullptr ? handle.fault() : fault_of(&handle, has_callback, texts);
}

bool read_metadata(const pipit_pair* pairs, size_t count, std::map<std::string, std::string>& out) {
  if (pairs == nullptr) return count == 0;
  for (size_t i = 0; i < count; ++i) {
    if (broken(pairs[i].key) || broken(pairs[i].value)) return false;
    out[std::string(view(pairs[i].key))] = view(pairs[i].value);
  }
  return true;
}

OnResult<void>::Function reporting(pipit_on_code on_done, const Context& context) {
  return [on_done, context](const Result<void>& done) { on_done(context.get(), code_of(done)); };
}

OnResult<Subscription>::Function reporting(pipit_on_sub on_done, const Context& context) {
  return [on_done, context](Result<Subscription> sub) {
    const auto code = code_of(sub);
    on_done(context.get(), code,
            code == 0 ? make_handle(pipit_sub{std::move(sub).value()}) : nullptr);
  };
}

OnResult<uint64_t>::Function reporting(pipit_on_count on_done, const Context& context) {
  return [on_done, context](const Result<uint64_t>& number) {
    on_done(context.get(), code_of(number), number.ok() ? number.value() : 0);
  };
}

namespace {

std::function<void()> done_callback(pipit_on_done done, const Context& context) {
  return [done, context] {
    if (done != nullptr) done(context.get());
  };
}

void connect_hooks(const pipit_hooks& hooks, const Context& log, const Context& event,
                   Options& options) {
  if (hooks.caller_driven != 0) options.reactors = 0;
  options.loop = hooks.loop;
  options.dont_listen = hooks.dont_listen != 0;
  if (hooks.on_log != nullptr)
    options.log = [call = hooks.on_log, log](LogLevel level, std::string_view line) {
      call(log.get(), static_cast<int>(level), str(line));
    };
  if (hooks.on_event != nullptr)
    options.on_event = [call = hooks.on_event, event](const ConnectionEvent& e) {
      const pipit_event told{static_cast<int>(e.kind),
                             e.cid,
                             str(e.transport),
                             str(e.host),
                             e.port,
                             str(e.name),
                             str(e.user),
                             str(e.reason)};
      call(event.get(), &told);
    };
}

const pipit_part* handle_of(const PartType* part) {
  return reinterpret_cast<const pipit_part*>(part);
}

std::optional<int> port_by_name(const Server& server, std::string_view name) {
  if (name == "client") return server.client_port();
  if (name == "websocket") return server.websocket_port();
  if (name == "mqtt") return server.mqtt_port();
  if (name == "leafnode") return server.leafnode_port();
  if (name == "monitor") return server.monitor_port();
  constexpr std::string_view kListeners = "listeners.";
  if (!name.starts_with(kListeners)) return std::nullopt;
  size_t index = 0;
  const char* const end = name.data() + name.size();
  const auto parsed = std::from_chars(name.data() + kListeners.size(), end, index);
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return server.listener_port(index);
}

// parse_options() or load_options().
using ReadConfig = Result<Options> (*)(std::string_view);

int reload_server(const char* call, pipit_server* handle, pipit_str config, pipit_error* err,
                  ReadConfig read) {
  const Pinned server(handle);
  if (server == nullptr) return invalid(err, call, server.fault());
  if (broken(config)) return invalid(err, call, kBroken);
  auto options = read(view(config));
  if (!options.ok()) return fail(err, call, options.error());
  return answer(err, call, server->server->reload(std::move(options).value()));
}

// `parts` is empty if the caller's list cannot be read.
int open_server(const char* call, uint32_t abi, pipit_str config, const pipit_hooks* hooks,
                const pipit_login_hook* login, const std::optional<PartList>& parts,
                pipit_server** out, pipit_error* err, ReadConfig read = parse_options) {
  // With another ABI `hooks` may have another layout, so it is not read.
  if (abi != PIPIT_ABI)
    return fail(err, call,
                {Errc::not_built, 0, call,
                 "this library has ABI " + std::to_string(PIPIT_ABI) + ", the caller " +
                     std::to_string(abi)});
  const pipit_hooks given = hooks == nullptr ? pipit_hooks{} : *hooks;
  const Context log(given.log_ctx, given.log_release);
  const Context event(given.event_ctx, given.event_release);
  const pipit_login_hook decides = login == nullptr ? pipit_login_hook{} : *login;
  const Context login_context(decides.ctx, decides.release);
  if (out == nullptr) return invalid(err, call, kNullOut);
  *out = nullptr;
  if (broken(config)) return invalid(err, call, kBroken);
  if (!parts) return invalid(err, call, "`parts` is null, but `count` is not 0");
  if (given.loop != nullptr && given.caller_driven != 0)
    return invalid(err, call, "set only one of `loop` and `caller_driven`");
  auto options = read(view(config));
  if (!options.ok()) return fail(err, call, options.error());
  connect_hooks(given, log, event, options.value());
  if (login != nullptr)
    if (const char* fault = connect_login(decides, login_context, options.value()))
      return invalid(err, call, fault);
  auto server = Server::create_with(std::move(options).value(), *parts);
  if (!server.ok()) return fail(err, call, server.error());
  *out = make_handle(
      pipit_server{std::move(server).value(), given.loop != nullptr ? net::process_id() : 0});
  return 0;
}

}  // namespace
}  // namespace pipit::c

using namespace pipit;
using namespace pipit::c;

uint32_t pipit_abi(void) { return PIPIT_ABI; }
uint32_t pipit_version_number(void) { return PIPIT_VERSION_NUMBER; }

const char* pipit_strerror(int code) {
  static constexpr const char* kNames[] = {"PIPIT_OK",
                                           "PIPIT_INVALID_ARGUMENT",
                                           "PIPIT_INVALID_CONFIG",
                                           "PIPIT_NOT_BUILT",
                                           "PIPIT_ADDRESS",
                                           "PIPIT_IO",
                                           "PIPIT_CLOSED",
                                           "PIPIT_EXHAUSTED",
                                           "PIPIT_DENIED",
                                           "PIPIT_SLOW_CONSUMER",
                                           "PIPIT_NO_RESPONDERS",
                                           "PIPIT_TIMEOUT",
                                           "PIPIT_NOT_FOUND",
                                           "PIPIT_CONFLICT",
                                           "PIPIT_REFUSED"};
  static_assert(std::size(kNames) == PIPIT_REFUSED + 1);
  return code >= 0 && code <= PIPIT_REFUSED ? kNames[code] : "unknown error code";
}

int pipit_config_check(pipit_str config, pipit_error* err) {
  if (broken(config)) return invalid(err, __func__, kBroken);
  auto options = parse_options(view(config));
  if (!options.ok()) return fail(err, __func__, options.error());
  ConfigFaults faults;
  validate(options.value(), faults);
  if (faults.errors.empty()) return answer(err, __func__, check_declared_streams(options.value()));
  return answer(err, __func__, faults.result(__func__));
}

int pipit_server_open(uint32_t abi, pipit_str config, const pipit_hooks* hooks, pipit_server** out,
                      pipit_error* err) {
  return open_server(__func__, abi, config, hooks, nullptr, built_parts(), out, err);
}

int pipit_server_open_with_login(uint32_t abi, pipit_str config, const pipit_hooks* hooks,
                                 const pipit_login_hook* login, pipit_server** out,
                                 pipit_error* err) {
  if (login == nullptr) return invalid(err, __func__, kNullCallback);
  return open_server(__func__, abi, config, hooks, login, built_parts(), out, err);
}

int pipit_server_open_file(uint32_t abi, pipit_str path, const pipit_hooks* hooks,
                           const pipit_login_hook* login, pipit_server** out, pipit_error* err) {
  return open_server(__func__, abi, path, hooks, login, built_parts(), out, err, load_options);
}

const pipit_part* pipit_part_jetstream(void) { return handle_of(parts::jetstream()); }
const pipit_part* pipit_part_mqtt(void) { return handle_of(parts::mqtt()); }
const pipit_part* pipit_part_history(void) { return handle_of(parts::history()); }
const pipit_part* pipit_part_presence(void) { return handle_of(parts::presence()); }
const pipit_part* pipit_part_http(void) { return handle_of(parts::http()); }
const pipit_part* pipit_part_tokens(void) { return handle_of(parts::tokens()); }
const pipit_part* pipit_part_fronts(void) { return handle_of(parts::fronts()); }
const pipit_part* pipit_part_monitor(void) { return handle_of(parts::monitor()); }
const pipit_part* pipit_part_outbox(void) { return handle_of(parts::outbox()); }
const pipit_part* pipit_part_leaf(void) { return handle_of(parts::leaf()); }

int pipit_server_open_with_parts(uint32_t abi, pipit_str config, const pipit_hooks* hooks,
                                 const pipit_login_hook* login, const pipit_part* const* parts,
                                 size_t count, pipit_server** out, pipit_error* err) {
  std::optional<PartList> list;
  if (parts != nullptr || count == 0) list.emplace();
  for (size_t i = 0; list && i < count; ++i)
    list->push_back(reinterpret_cast<const PartType*>(parts[i]));
  return open_server(__func__, abi, config, hooks, login, list, out, err);
}

int pipit_server_start(pipit_server* handle, pipit_error* err) {
  const Pinned server(handle);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  return answer(err, __func__, server->server->start());
}

int pipit_server_lame_duck(pipit_server* handle, pipit_on_done done, void* ctx,
                           pipit_release release, pipit_error* err) {
  const Pinned server(handle);
  const Context context(ctx, release);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  server->server->lame_duck(done_callback(done, context));
  return 0;
}

int pipit_server_stop(pipit_server* handle, pipit_error* err) {
  const Pinned server(handle);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  server->server->stop();
  return 0;
}

int pipit_server_stop_then(pipit_server* handle, pipit_on_done done, void* ctx,
                           pipit_release release, pipit_error* err) {
  const Pinned server(handle);
  const Context context(ctx, release);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  const bool is_owner = server->owner == std::this_thread::get_id();
  if (is_owner) ++server->stop_calls;
  server->server->stop(done_callback(done, context));
  if (is_owner) --server->stop_calls;
  return 0;
}

void pipit_server_close(pipit_server* handle) {
  const Pinned server(handle);
  if (!server.close() || server.other_pins() == 0) return;
  // The last call that uses the server destroys it, but it has to stop now.
  if (server->loop_pid != net::process_id()) return server->server->stop();
  // Only the loop's thread may destroy this one.
  while (server.other_pins() > server->stop_calls)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

uint16_t pipit_server_client_port(const pipit_server* handle) {
  const Pinned server(handle);
  return server == nullptr ? uint16_t{0} : static_cast<uint16_t>(server->server->client_port());
}
uint16_t pipit_server_websocket_port(const pipit_server* handle) {
  const Pinned server(handle);
  return server == nullptr ? uint16_t{0} : static_cast<uint16_t>(server->server->websocket_port());
}
uint16_t pipit_server_monitor_port(const pipit_server* handle) {
  const Pinned server(handle);
  return server == nullptr ? uint16_t{0} : static_cast<uint16_t>(server->server->monitor_port());
}
uint16_t pipit_server_leafnode_port(const pipit_server* handle) {
  const Pinned server(handle);
  return server == nullptr ? uint16_t{0} : static_cast<uint16_t>(server->server->leafnode_port());
}

int pipit_server_port(const pipit_server* handle, pipit_str name, uint16_t* out, pipit_error* err) {
  const Pinned server(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = 0;
  if (const char* fault = fault_of(server, true, {name})) return invalid(err, __func__, fault);
  const std::optional<int> port = port_by_name(*server->server, view(name));
  if (!port)
    return fail(
        err, __func__,
        {Errc::invalid_argument, 0, __func__, "unknown port \"" + std::string(view(name)) + '"'});
  *out = static_cast<uint16_t>(*port);
  return 0;
}

int pipit_server_disconnect(pipit_server* handle, uint64_t cid, pipit_error* err) {
  const Pinned server(handle);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  server->server->disconnect(cid);
  return 0;
}

int pipit_server_leafnodes(pipit_server* handle, pipit_on_leafnodes done, void* ctx,
                           pipit_release release, pipit_error* err) {
  const Pinned server(handle);
  const Context context(ctx, release);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  if (done == nullptr) return invalid(err, __func__, kNullCallback);
  server->server->leafnodes([done, context](const std::vector<LeafnodeInfo>& all) {
    std::vector<pipit_leafnode> list;
    for (const LeafnodeInfo& one : all)
      list.push_back({one.connected, one.is_spoke, str(one.account), str(one.server), str(one.host),
                      one.port, one.urls.empty() ? pipit_str{nullptr, 0} : str(one.urls.front()),
                      str(one.fault), one.id, one.round_trip_ns, one.pending_bytes,
                      one.subscriptions, one.sent_messages, one.sent_bytes, one.received_messages,
                      one.received_bytes});
    done(context.get(), list.data(), list.size());
  });
  return 0;
}
int pipit_server_outboxes(pipit_server* handle, pipit_on_outboxes done, void* ctx,
                          pipit_error* err) {
  const Pinned server(handle);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  if (done == nullptr) return invalid(err, __func__, kNullCallback);
  const std::vector<OutboxInfo> all = server->server->outboxes();
  std::vector<pipit_outbox> list;
  for (const OutboxInfo& one : all)
    list.push_back({str(one.stream), str(one.account), str(one.fault), one.waiting,
                    one.waiting_bytes, one.sent, one.repeated, one.refused, one.deleted});
  done(ctx, list.data(), list.size());
  return 0;
}
pipit_str pipit_server_id(const pipit_server* handle) {
  const Pinned server(handle);
  return server == nullptr ? pipit_str{nullptr, 0} : str(server->server->id());
}

int pipit_server_adopt(pipit_server* handle, pipit_socket fd, pipit_str read_already, int handover,
                       pipit_error* err) {
  const Pinned server(handle);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  if (broken(read_already)) return invalid(err, __func__, kBroken);
  if (handover != PIPIT_HANDOVER_NATS && handover != PIPIT_HANDOVER_WEBSOCKET)
    return invalid(err, __func__, "invalid value for `handover`");
  const std::string_view read = view(read_already);
  return answer(err, __func__,
                server->server->adopt(fd, std::as_bytes(std::span(read.data(), read.size())),
                                      static_cast<Handover>(handover)));
}

int pipit_server_reload(pipit_server* server, pipit_str config, pipit_error* err) {
  return reload_server(__func__, server, config, err, parse_options);
}

int pipit_server_reload_file(pipit_server* server, pipit_str path, pipit_error* err) {
  return reload_server(__func__, server, path, err, load_options);
}

int pipit_server_reload_certificates(pipit_server* handle, pipit_error* err) {
  const Pinned server(handle);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  return answer(err, __func__, server->server->reload_certificates());
}

int pipit_server_fd(const pipit_server* handle) {
  const Pinned server(handle);
  return server == nullptr ? -1 : server->server->fd();
}
int64_t pipit_server_timeout(const pipit_server* handle) {
  const Pinned server(handle);
  return server == nullptr ? -1 : int64_t{server->server->timeout().count()};
}
int pipit_server_poll(pipit_server* handle, pipit_error* err) {
  const Pinned server(handle);
  if (server == nullptr) return invalid(err, __func__, server.fault());
  return answer(err, __func__, server->server->poll());
}
