/* Recorded by c_abi_test.py. Do not edit. */
/* clang-format off */
#pragma once
#include <pipit/pipit_core.h>
#ifdef __cplusplus
extern "C" {
#endif
PIPIT_API int pipit_client_in_domain(pipit_client* client, pipit_str domain, pipit_client** out,
                                     pipit_error* err);
PIPIT_API int pipit_jetstream_request(pipit_client* client, pipit_str api, pipit_str json,
                                      int64_t timeout_ms, pipit_kept** out, pipit_error* err);
PIPIT_API int pipit_jetstream_request_then(pipit_client* client, pipit_str api, pipit_str json,
                                           int64_t timeout_ms, pipit_on_reply on_done, void* ctx,
                                           pipit_release release, pipit_error* err);
enum pipit_retention { PIPIT_RETAIN_LIMITS, PIPIT_RETAIN_INTEREST, PIPIT_RETAIN_WORKQUEUE };
enum pipit_storage { PIPIT_STORAGE_FILE, PIPIT_STORAGE_MEMORY };
typedef struct {
  pipit_str name;
  const pipit_str* subjects;
  size_t subject_count;
  pipit_str description;
  int retention;
  int storage;
  int64_t max_msgs, max_bytes, max_msgs_per_subject, max_msg_size, max_consumers;
  int64_t max_age_ns, duplicate_window_ns;
  int discard_new;
  int compress, allow_direct, allow_msg_ttl;
  pipit_str more;
} pipit_stream_config;
typedef struct {
  pipit_str name;
  int64_t created_ns;
  uint64_t messages, bytes, first_seq, last_seq, subjects, consumers;
} pipit_stream_info;
typedef void (*pipit_on_stream)(void* ctx, const pipit_stream_info* stream);
PIPIT_API int pipit_stream_create(pipit_client* client, const pipit_stream_config* config,
                                  int64_t timeout_ms, pipit_stream_info* out, pipit_error* err);
PIPIT_API int pipit_stream_update(pipit_client* client, const pipit_stream_config* config,
                                  int64_t timeout_ms, pipit_stream_info* out, pipit_error* err);
PIPIT_API int pipit_stream_get(pipit_client* client, pipit_str name, int64_t timeout_ms,
                               pipit_stream_info* out, pipit_error* err);
PIPIT_API int pipit_stream_list(pipit_client* client, pipit_str subject, int64_t timeout_ms,
                                pipit_on_stream on_stream, void* ctx, pipit_error* err);
PIPIT_API int pipit_stream_delete(pipit_client* client, pipit_str name, int64_t timeout_ms,
                                  pipit_error* err);
PIPIT_API int pipit_stream_purge(pipit_client* client, pipit_str name, pipit_str subject,
                                 uint64_t keep, int64_t timeout_ms, uint64_t* purged,
                                 pipit_error* err);
typedef struct {
  pipit_str id;
  int has_last_seq;
  int has_last_subject_seq;
  uint64_t last_seq, last_subject_seq;
  int64_t ttl_s;
} pipit_publish_options;
typedef struct {
  uint64_t seq;
  int duplicate;
} pipit_pub_ack;
typedef void (*pipit_on_ack)(void* ctx, int code, const pipit_pub_ack* ack);
PIPIT_API int pipit_stream_publish(pipit_client* client, const pipit_msg* msg,
                                   const pipit_publish_options* options, int64_t timeout_ms,
                                   pipit_pub_ack* out, pipit_error* err);
PIPIT_API int pipit_stream_publish_then(pipit_client* client, const pipit_msg* msg,
                                        const pipit_publish_options* options, int64_t timeout_ms,
                                        pipit_on_ack on_ack, void* ctx, pipit_release release,
                                        pipit_error* err);
PIPIT_API int pipit_stream_message(pipit_client* client, pipit_str name, uint64_t seq,
                                   pipit_str subject, int64_t timeout_ms, pipit_kept** out,
                                   uint64_t* seq_out, int64_t* stored_ns, pipit_error* err);
enum pipit_deliver {
  PIPIT_DELIVER_ALL,
  PIPIT_DELIVER_LAST,
  PIPIT_DELIVER_NEW,
  PIPIT_DELIVER_FROM_SEQUENCE,
  PIPIT_DELIVER_FROM_TIME,
  PIPIT_DELIVER_LAST_PER_SUBJECT
};
enum pipit_ack_policy {
  PIPIT_ACK_EACH,
  PIPIT_ACK_NONE,
  PIPIT_ACK_ALL_BEFORE
};
typedef struct {
  pipit_str name;
  const pipit_str* filter_subjects;
  size_t filter_count;
  int deliver;
  int ack_policy;
  uint64_t start_seq;
  int64_t start_time_ns;
  int64_t ack_wait_ns, max_deliver, max_ack_pending, inactive_threshold_ns;
  int headers_only;
  pipit_str more;
} pipit_consumer_config;
typedef struct {
  char name[256];
  uint64_t delivered_seq, acked_seq, pending, ack_pending, redelivered;
} pipit_consumer_info;
typedef void (*pipit_on_consumer)(void* ctx, const pipit_consumer_info* consumer);
PIPIT_API int pipit_consumer_create(pipit_client* client, pipit_str stream,
                                    const pipit_consumer_config* config, int64_t timeout_ms,
                                    pipit_consumer_info* out, pipit_error* err);
PIPIT_API int pipit_consumer_get(pipit_client* client, pipit_str stream, pipit_str name,
                                 int64_t timeout_ms, pipit_consumer_info* out, pipit_error* err);
PIPIT_API int pipit_consumer_list(pipit_client* client, pipit_str stream, int64_t timeout_ms,
                                  pipit_on_consumer on_consumer, void* ctx, pipit_error* err);
PIPIT_API int pipit_consumer_delete(pipit_client* client, pipit_str stream, pipit_str name,
                                    int64_t timeout_ms, pipit_error* err);
PIPIT_API int pipit_stream_create_then(pipit_client* client, const pipit_stream_config* config,
                                       int64_t timeout_ms, pipit_on_code on_created, void* ctx,
                                       pipit_release release, pipit_error* err);
PIPIT_API int pipit_consumer_create_then(pipit_client* client, pipit_str stream,
                                         const pipit_consumer_config* config, int64_t timeout_ms,
                                         pipit_on_code on_created, void* ctx, pipit_release release,
                                         pipit_error* err);
PIPIT_API int pipit_consumer_fetch(pipit_client* client, pipit_str stream, pipit_str name,
                                   size_t most, int64_t timeout_ms, pipit_kept** out, size_t* count,
                                   pipit_error* err);
PIPIT_API int pipit_consumer_consume(pipit_client* client, pipit_str stream, pipit_str name,
                                     pipit_on_msg on_msg, pipit_on_end on_end, void* ctx,
                                     pipit_release release, pipit_sub** out, pipit_error* err);
typedef struct {
  size_t max_messages;
} pipit_consume_options;
PIPIT_API int pipit_consumer_consume_with(pipit_client* client, pipit_str stream, pipit_str name,
                                          const pipit_consume_options* options, pipit_on_msg on_msg,
                                          pipit_on_end on_end, void* ctx, pipit_release release,
                                          pipit_sub** out, pipit_error* err);
PIPIT_API int pipit_consumer_consume_with_options(pipit_client* client, pipit_str stream,
                                                  pipit_str name, const pipit_options* options,
                                                  pipit_on_msg on_msg, void* ctx,
                                                  pipit_release release, pipit_sub** out,
                                                  pipit_error* err);
PIPIT_API int pipit_consumer_work(pipit_client* client, pipit_str stream, pipit_str name,
                                  const pipit_options* options, pipit_on_msg on_job, void* ctx,
                                  pipit_release release, pipit_sub** out, pipit_error* err);
PIPIT_API int pipit_stream_read_ordered(pipit_client* client, pipit_str stream,
                                        const pipit_options* options, int64_t timeout_ms,
                                        pipit_on_msg on_msg, void* ctx, pipit_release release,
                                        pipit_sub** out, pipit_error* err);
PIPIT_API int pipit_stream_read_ordered_then(pipit_client* client, pipit_str stream,
                                             const pipit_options* options, int64_t timeout_ms,
                                             pipit_on_msg on_msg, pipit_on_sub on_done, void* ctx,
                                             pipit_release release, pipit_error* err);
enum pipit_verdict {
  PIPIT_ACK,
  PIPIT_NAK,
  PIPIT_IN_PROGRESS,
  PIPIT_TERM
};
PIPIT_API int pipit_ack(pipit_client* client, const pipit_msg* msg, int verdict, int64_t delay_ns,
                        pipit_error* err);
PIPIT_API int pipit_term(pipit_client* client, const pipit_msg* msg, pipit_str reason,
                         pipit_error* err);
PIPIT_API int pipit_ack_wait(pipit_client* client, const pipit_msg* msg, int64_t timeout_ms,
                             pipit_error* err);
typedef struct {
  pipit_str stream, consumer;
  uint64_t stream_seq, consumer_seq, attempt, pending;
  int64_t stored_ns;
} pipit_delivery;
PIPIT_API int pipit_delivery_of(const pipit_msg* msg, pipit_delivery* out, pipit_error* err);
enum pipit_dead_reason { PIPIT_DEAD_MAX_DELIVER, PIPIT_DEAD_TERMINATED };
typedef struct {
  pipit_str stream, consumer;
  uint64_t seq;
  int64_t stored_ns;
  uint64_t deliveries;
  int reason;
  pipit_str text, msg_id, id;
} pipit_dead_letter;
PIPIT_API int pipit_dead_letter_of(const pipit_msg* msg, pipit_dead_letter* out, pipit_error* err);
typedef struct {
  const uint64_t* seqs;
  size_t seq_count;
  uint64_t from_seq, to_seq;
  pipit_str filter;
} pipit_replay_options;
typedef struct {
  uint64_t replayed, skipped, next_seq;
} pipit_replayed;
typedef void (*pipit_on_replayed)(void* ctx, int code, const pipit_replayed* replayed);
PIPIT_API int pipit_replay(pipit_client* client, pipit_str receiver, pipit_str stream,
                           pipit_str consumer, const pipit_replay_options* options,
                           int64_t timeout_ms, pipit_replayed* out, pipit_error* err);
PIPIT_API int pipit_replay_then(pipit_client* client, pipit_str receiver, pipit_str stream,
                                pipit_str consumer, const pipit_replay_options* options,
                                int64_t timeout_ms, pipit_on_replayed on_done, void* ctx,
                                pipit_release release, pipit_error* err);
typedef void (*pipit_on_streams)(void* ctx, int code, const pipit_stream_info* list, size_t count);
typedef void (*pipit_on_consumers)(void* ctx, int code, const pipit_consumer_info* list,
                                   size_t count);
typedef void (*pipit_on_msgs)(void* ctx, int code, const pipit_msg* list, size_t count);
typedef void (*pipit_on_count)(void* ctx, int code, uint64_t count);
typedef void (*pipit_on_stored)(void* ctx, int code, const pipit_msg* msg, uint64_t seq,
                                int64_t stored_ns);
PIPIT_API int pipit_stream_get_then(pipit_client* client, pipit_str name, int64_t timeout_ms,
                                    pipit_on_streams on_done, void* ctx, pipit_release release,
                                    pipit_error* err);
PIPIT_API int pipit_stream_update_then(pipit_client* client, const pipit_stream_config* config,
                                       int64_t timeout_ms, pipit_on_streams on_done, void* ctx,
                                       pipit_release release, pipit_error* err);
PIPIT_API int pipit_stream_list_then(pipit_client* client, pipit_str subject, int64_t timeout_ms,
                                     pipit_on_streams on_done, void* ctx, pipit_release release,
                                     pipit_error* err);
PIPIT_API int pipit_stream_delete_then(pipit_client* client, pipit_str name, int64_t timeout_ms,
                                       pipit_on_code on_done, void* ctx, pipit_release release,
                                       pipit_error* err);
PIPIT_API int pipit_stream_purge_then(pipit_client* client, pipit_str name, pipit_str subject,
                                      uint64_t keep, int64_t timeout_ms, pipit_on_count on_done,
                                      void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_stream_message_then(pipit_client* client, pipit_str name, uint64_t seq,
                                        pipit_str subject, int64_t timeout_ms,
                                        pipit_on_stored on_done, void* ctx, pipit_release release,
                                        pipit_error* err);
PIPIT_API int pipit_consumer_get_then(pipit_client* client, pipit_str stream, pipit_str name,
                                      int64_t timeout_ms, pipit_on_consumers on_done, void* ctx,
                                      pipit_release release, pipit_error* err);
PIPIT_API int pipit_consumer_list_then(pipit_client* client, pipit_str stream, int64_t timeout_ms,
                                       pipit_on_consumers on_done, void* ctx, pipit_release release,
                                       pipit_error* err);
PIPIT_API int pipit_consumer_delete_then(pipit_client* client, pipit_str stream, pipit_str name,
                                         int64_t timeout_ms, pipit_on_code on_done, void* ctx,
                                         pipit_release release, pipit_error* err);
PIPIT_API int pipit_consumer_fetch_then(pipit_client* client, pipit_str stream, pipit_str name,
                                        size_t most, int64_t timeout_ms, pipit_on_msgs on_done,
                                        void* ctx, pipit_release release, pipit_error* err);
PIPIT_API int pipit_ack_wait_then(pipit_client* client, const pipit_msg* msg, int64_t timeout_ms,
                                  pipit_on_code on_done, void* ctx, pipit_release release,
                                  pipit_error* err);
#ifdef __cplusplus
}
#endif
