/* Recorded by c_abi_test.py. Do not edit. */
/* clang-format off */
#pragma once
#include <pipit/pipit_core.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct pipit_service pipit_service;
typedef struct pipit_service_group pipit_service_group;
typedef struct pipit_service_request pipit_service_request;
typedef struct {
  pipit_str name, version, description;
  const pipit_pair* metadata;
  size_t metadata_count;
  pipit_str queue_group;
  int no_queue_group;
} pipit_service_config;
PIPIT_API int pipit_service_create(pipit_client* client, const pipit_service_config* config,
                                   pipit_on_end on_end, void* ctx, pipit_release release,
                                   pipit_service** out, pipit_error* err);
PIPIT_API void pipit_service_close(pipit_service* service);
PIPIT_API pipit_str pipit_service_id(const pipit_service* service);
PIPIT_API const pipit_service_group* pipit_service_root(const pipit_service* service);
PIPIT_API int pipit_service_add_group(const pipit_service_group* parent, pipit_str prefix,
                                      pipit_str queue_group, int no_queue_group,
                                      pipit_service_group** out, pipit_error* err);
PIPIT_API void pipit_service_group_free(pipit_service_group* group);
typedef struct {
  pipit_str name, subject;
  const pipit_pair* metadata;
  size_t metadata_count;
  pipit_str queue_group;
  int no_queue_group;
  void (*stats_data)(void* ctx, pipit_str* json);
} pipit_endpoint_config;
typedef void (*pipit_on_request)(void* ctx, pipit_service_request* request);
PIPIT_API int pipit_service_add_endpoint(const pipit_service_group* group,
                                         const pipit_endpoint_config* config,
                                         pipit_on_request on_request, void* ctx,
                                         pipit_release release, pipit_error* err);
PIPIT_API const pipit_msg* pipit_service_request_msg(const pipit_service_request* request);
PIPIT_API int pipit_service_respond(const pipit_service_request* request, pipit_str headers,
                                    pipit_str payload, pipit_error* err);
PIPIT_API int pipit_service_respond_error(const pipit_service_request* request, int code,
                                          pipit_str description, pipit_str headers,
                                          pipit_str payload, pipit_error* err);
PIPIT_API void pipit_service_request_free(pipit_service_request* request);
typedef struct {
  pipit_str name, subject, queue_group;
  uint64_t requests, errors;
  pipit_str last_error;
  int64_t processing_time_ns;
} pipit_endpoint_stats;
typedef void (*pipit_on_endpoint_stats)(void* ctx, const pipit_endpoint_stats* stats);
PIPIT_API int pipit_service_stats(const pipit_service* service, pipit_on_endpoint_stats on_stats,
                                  void* ctx, pipit_error* err);
PIPIT_API int pipit_service_reset_stats(pipit_service* service, pipit_error* err);
PIPIT_API int pipit_service_stop(pipit_service* service, pipit_error* err);
PIPIT_API int pipit_service_drain(pipit_service* service, int64_t timeout_ms, pipit_error* err);
PIPIT_API int pipit_service_drain_then(pipit_service* service, int64_t timeout_ms,
                                       pipit_on_code on_done, void* ctx, pipit_release release,
                                       pipit_error* err);
PIPIT_API int pipit_service_stopped(const pipit_service* service);
#ifdef __cplusplus
}
#endif
