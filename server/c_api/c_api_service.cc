// The calls of pipit/pipit_service.h.
#include <optional>
#include <string>
#include <utility>

#include "pipit/service.h"
#include "server/c_api/c_api.h"

struct pipit_service_group {
  pipit::ServiceGroup group;
};
struct pipit_service {
  pipit::Service service;
  const pipit_service_group* root;  // a handle
};
struct pipit_service_request {
  pipit::ServiceRequest request;
  pipit_msg msg;
};

using namespace pipit;
using namespace pipit::c;

namespace {

// Not set: the queue group is inherited.
std::optional<std::string> queue_group_of(pipit_str name, int none) {
  if (none != 0) return std::string();
  if (name.len == 0) return std::nullopt;
  return std::string(view(name));
}

constexpr const char* kNullServiceConfig = "the configuration is null";

}  // namespace

int pipit_service_create(pipit_client* handle, const pipit_service_config* config,
                         pipit_on_end on_end, void* ctx, pipit_release release, pipit_service** out,
                         pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (config == nullptr) return invalid(err, __func__, kNullServiceConfig);
  ServiceConfig wanted;
  if (broken(config->name) || broken(config->version) || broken(config->description) ||
      broken(config->queue_group) ||
      !read_metadata(config->metadata, config->metadata_count, wanted.metadata))
    return invalid(err, __func__, kBroken);
  wanted.name = view(config->name);
  wanted.version = view(config->version);
  wanted.description = view(config->description);
  wanted.queue_group =
      queue_group_of(config->queue_group, config->no_queue_group).value_or(wanted.queue_group);
  wanted.on_end = end_callback(on_end, context, __func__);
  auto service = Service::create(*client->client, wanted);
  if (!service.ok()) return fail(err, __func__, service.error());
  const auto* const root = make_handle(pipit_service_group{service.value()});
  *out = make_handle(pipit_service{std::move(service).value(), root});
  return 0;
}

void pipit_service_close(pipit_service* handle) {
  const Pinned service(handle);
  if (service == nullptr) return;
  service->service.stop();  // first, so that a running handler still gets its id and statistics
  Pin(service->root).close();
  service.close();
}

pipit_str pipit_service_id(const pipit_service* handle) {
  const Pinned service(handle);
  return service == nullptr ? pipit_str{} : str(service->service.id());
}

const pipit_service_group* pipit_service_root(const pipit_service* handle) {
  const Pinned service(handle);
  return service == nullptr ? nullptr : service->root;
}

int pipit_service_add_group(const pipit_service_group* handle, pipit_str prefix,
                            pipit_str queue_group, int no_queue_group, pipit_service_group** out,
                            pipit_error* err) {
  const Pinned parent(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (parent == nullptr) return invalid(err, __func__, parent.fault());
  if (broken(prefix) || broken(queue_group)) return invalid(err, __func__, kBroken);
  *out = make_handle(pipit_service_group{
      parent->group.add_group(view(prefix), queue_group_of(queue_group, no_queue_group))});
  return 0;
}

void pipit_service_group_free(pipit_service_group* handle) { Pin(handle).close(); }

int pipit_service_add_endpoint(const pipit_service_group* handle,
                               const pipit_endpoint_config* config, pipit_on_request on_request,
                               void* ctx, pipit_release release, pipit_error* err) {
  const Pinned group(handle);
  const Context context(ctx, release);
  if (group == nullptr) return invalid(err, __func__, group.fault());
  if (config == nullptr) return invalid(err, __func__, kNullServiceConfig);
  if (on_request == nullptr) return invalid(err, __func__, kNullCallback);
  EndpointConfig wanted;
  if (broken(config->name) || broken(config->subject) || broken(config->queue_group) ||
      !read_metadata(config->metadata, config->metadata_count, wanted.metadata))
    return invalid(err, __func__, kBroken);
  wanted.name = view(config->name);
  wanted.subject = view(config->subject);
  wanted.queue_group = queue_group_of(config->queue_group, config->no_queue_group);
  if (config->stats_data != nullptr)
    wanted.stats_data = [stats_data = config->stats_data, context] {
      pipit_str json{};
      stats_data(context.get(), &json);
      return std::string(view(json));
    };
  return answer(err, __func__,
                group->group.add_endpoint(wanted, [on_request, context](ServiceRequest request) {
                  auto* const owned = new pipit_service_request{std::move(request), {}};
                  owned->msg = msg_of(*owned->request);
                  on_request(context.get(), owned);
                }));
}

const pipit_msg* pipit_service_request_msg(const pipit_service_request* request) {
  return request == nullptr ? nullptr : &request->msg;
}

int pipit_service_respond(const pipit_service_request* request, pipit_str headers,
                          pipit_str payload, pipit_error* err) {
  if (request == nullptr) return invalid(err, __func__, kNullHandle);
  if (broken(headers) || broken(payload)) return invalid(err, __func__, kBroken);
  const auto parsed = Headers::parse(view(headers));
  if (!parsed.ok()) return fail(err, __func__, parsed.error());
  return answer(err, __func__, request->request.respond(parsed.value(), view(payload)));
}

int pipit_service_respond_error(const pipit_service_request* request, int code,
                                pipit_str description, pipit_str headers, pipit_str payload,
                                pipit_error* err) {
  if (request == nullptr) return invalid(err, __func__, kNullHandle);
  if (broken(description) || broken(headers) || broken(payload))
    return invalid(err, __func__, kBroken);
  const auto parsed = Headers::parse(view(headers));
  if (!parsed.ok()) return fail(err, __func__, parsed.error());
  return answer(
      err, __func__,
      request->request.respond_error(code, view(description), view(payload), parsed.value()));
}

void pipit_service_request_free(pipit_service_request* request) { delete request; }

int pipit_service_stats(const pipit_service* handle, pipit_on_endpoint_stats on_stats, void* ctx,
                        pipit_error* err) {
  const Pinned service(handle);
  if (service == nullptr) return invalid(err, __func__, service.fault());
  if (on_stats == nullptr) return invalid(err, __func__, kNullCallback);
  for (const EndpointStats& each : service->service.stats()) {
    const pipit_endpoint_stats stats{
        str(each.name), str(each.subject),    str(each.queue_group),       each.requests,
        each.errors,    str(each.last_error), each.processing_time.count()};
    on_stats(ctx, &stats);
  }
  return 0;
}

int pipit_service_reset_stats(pipit_service* handle, pipit_error* err) {
  const Pinned service(handle);
  if (service == nullptr) return invalid(err, __func__, service.fault());
  service->service.reset_stats();
  return 0;
}

int pipit_service_stop(pipit_service* handle, pipit_error* err) {
  const Pinned service(handle);
  if (service == nullptr) return invalid(err, __func__, service.fault());
  service->service.stop();
  return 0;
}

int pipit_service_drain(pipit_service* handle, int64_t timeout_ms, pipit_error* err) {
  const Pinned service(handle);
  if (service == nullptr) return invalid(err, __func__, service.fault());
  return answer(err, __func__, service->service.drain(milliseconds(timeout_ms)));
}

int pipit_service_drain_then(pipit_service* handle, int64_t timeout_ms, pipit_on_code on_done,
                             void* ctx, pipit_release release, pipit_error* err) {
  const Pinned service(handle);
  const Context context(ctx, release);
  if (service == nullptr) return invalid(err, __func__, service.fault());
  if (on_done == nullptr) return invalid(err, __func__, kNullCallback);
  return answer(err, __func__,
                service->service.drain(milliseconds(timeout_ms), reporting(on_done, context)));
}

int pipit_service_stopped(const pipit_service* handle) {
  const Pinned service(handle);
  return service == nullptr || service->service.stopped() ? 1 : 0;
}
