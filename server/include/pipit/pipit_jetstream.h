/* pipit/pipit_jetstream.h -- the C form of pipit/jetstream.h.
 * The conventions of pipit/pipit.h apply.
 *
 * Set all fields of a structure to zero, then those that you need: zero means NATS's default,
 * and for limits that there is none. Calls with `timeout_ms` wait for the server, so they are
 * not allowed in a callback and on the home thread of the client. Times are in nanoseconds,
 * dates since 1970. Callbacks without a `release` are called before the call returns, on the
 * same thread; their arguments are valid until they return. */
#pragma once
#include <pipit/pipit_core.h>

#ifdef __cplusplus
extern "C" {
#endif

/* [any] Makes another handle of `client`. Its streams, consumers, buckets and object stores are those
 * of the JetStream in `domain`. Free it by pipit_client_close(): the client closes with its last handle. */
PIPIT_API int pipit_client_in_domain(pipit_client* client, pipit_str domain, pipit_client** out,
                                     pipit_error* err);

/* [client] JetStream::request(): sends `json` to any JetStream API, such as "CONSUMER.INFO.ORDERS.worker".
 * The payload of the result is the JSON response; free *out with pipit_kept_free(). */
PIPIT_API int pipit_jetstream_request(pipit_client* client, pipit_str api, pipit_str json,
                                      int64_t timeout_ms, pipit_kept** out, pipit_error* err);
PIPIT_API int pipit_jetstream_request_then(pipit_client* client, pipit_str api, pipit_str json,
                                           int64_t timeout_ms, pipit_on_reply on_done, void* ctx,
                                           pipit_release release, pipit_error* err);

enum pipit_retention { PIPIT_RETAIN_LIMITS, PIPIT_RETAIN_INTEREST, PIPIT_RETAIN_WORKQUEUE };
enum pipit_storage { PIPIT_STORAGE_FILE, PIPIT_STORAGE_MEMORY };

typedef struct {
  pipit_str name;
  const pipit_str* subjects; /* to store; none: the subject that equals `name` */
  size_t subject_count;
  pipit_str description;
  int retention; /* enum pipit_retention */
  int storage;   /* enum pipit_storage */
  int64_t max_msgs, max_bytes, max_msgs_per_subject, max_msg_size, max_consumers;
  int64_t max_age_ns, duplicate_window_ns;
  int discard_new; /* not 0: at a limit, refuse new messages; else remove the oldest */
  int compress, allow_direct, allow_msg_ttl;
  pipit_str more; /* further settings, see StreamConfig::more */
} pipit_stream_config;

typedef struct {
  pipit_str name; /* set in callbacks only */
  int64_t created_ns;
  uint64_t messages, bytes, first_seq, last_seq, subjects, consumers;
} pipit_stream_info;
typedef void (*pipit_on_stream)(void* ctx, const pipit_stream_info* stream);

/* [client] In the next three calls `out` may be null. */
PIPIT_API int pipit_stream_create(pipit_client* client, const pipit_stream_config* config,
                                  int64_t timeout_ms, pipit_stream_info* out, pipit_error* err);
/* [client] Settings without a field do not change, unless `more` contains them. */
PIPIT_API int pipit_stream_update(pipit_client* client, const pipit_stream_config* config,
                                  int64_t timeout_ms, pipit_stream_info* out, pipit_error* err);
PIPIT_API int pipit_stream_get(pipit_client* client, pipit_str name, int64_t timeout_ms,
                               pipit_stream_info* out, pipit_error* err);
/* [client] Lists the streams that store `subject`; empty: all streams. */
PIPIT_API int pipit_stream_list(pipit_client* client, pipit_str subject, int64_t timeout_ms,
                                pipit_on_stream on_stream, void* ctx, pipit_error* err);
PIPIT_API int pipit_stream_delete(pipit_client* client, pipit_str name, int64_t timeout_ms,
                                  pipit_error* err);
/* [client] Removes the messages of `subject`, or all if it is empty, except the last `keep` ones.
 * Writes the number of removed messages to *purged, which may be null. */
PIPIT_API int pipit_stream_purge(pipit_client* client, pipit_str name, pipit_str subject,
                                 uint64_t keep, int64_t timeout_ms, uint64_t* purged,
                                 pipit_error* err);

typedef struct {
  pipit_str id;     /* a second message with this id is not stored; see PublishOptions::id */
  int has_last_seq; /* not 0: last_seq has to be the last sequence of the stream */
  int has_last_subject_seq; /* not 0: last_subject_seq has to be that of the subject; 0: none */
  uint64_t last_seq, last_subject_seq;
  int64_t ttl_s; /* the message is removed after this time; the stream has to allow it */
} pipit_publish_options;
typedef struct {
  uint64_t seq;
  int duplicate; /* not 0: a message with this id was stored before */
} pipit_pub_ack;
/* If `code` is 0, the message is stored. Otherwise `code` is the error, and `ack` is null. */
typedef void (*pipit_on_ack)(void* ctx, int code, const pipit_pub_ack* ack);

/* [client] Publishes a message and returns when it is stored. Copies the payload. msg->reply has to
 * be empty. `options` and `out` may be null. */
PIPIT_API int pipit_stream_publish(pipit_client* client, const pipit_msg* msg,
                                   const pipit_publish_options* options, int64_t timeout_ms,
                                   pipit_pub_ack* out, pipit_error* err);
/* [client] Does the same without waiting: for callbacks, and to publish many messages at a time. */
PIPIT_API int pipit_stream_publish_then(pipit_client* client, const pipit_msg* msg,
                                        const pipit_publish_options* options, int64_t timeout_ms,
                                        pipit_on_ack on_ack, void* ctx, pipit_release release,
                                        pipit_error* err);
/* [client] Reads a stored message: the one with the sequence `seq` or, if that is 0, the last one
 * of `subject`. `seq_out` and `stored_ns` may be null. */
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
  PIPIT_ACK_EACH,      /* every message has to be acknowledged, or it is delivered again */
  PIPIT_ACK_NONE,      /* a message counts as acknowledged when it is delivered */
  PIPIT_ACK_ALL_BEFORE /* an acknowledgement also covers all earlier messages */
};

typedef struct {
  /* A consumer with a name is kept until it is deleted. Empty: the server chooses a name, and
   * deletes the consumer when no client has used it for a while. */
  pipit_str name;
  const pipit_str* filter_subjects; /* deliver only these; none: all of the stream */
  size_t filter_count;
  int deliver;    /* enum pipit_deliver */
  int ack_policy; /* enum pipit_ack_policy */
  uint64_t start_seq;
  int64_t start_time_ns;
  int64_t ack_wait_ns, max_deliver, max_ack_pending, inactive_threshold_ns;
  int headers_only;
  pipit_str more; /* further settings, see StreamConfig::more */
} pipit_consumer_config;

typedef struct {
  char name[256]; /* ends with a zero */
  uint64_t delivered_seq, acked_seq, pending, ack_pending, redelivered;
} pipit_consumer_info;
typedef void (*pipit_on_consumer)(void* ctx, const pipit_consumer_info* consumer);

/* [client] `out` may be null. */
PIPIT_API int pipit_consumer_create(pipit_client* client, pipit_str stream,
                                    const pipit_consumer_config* config, int64_t timeout_ms,
                                    pipit_consumer_info* out, pipit_error* err);
PIPIT_API int pipit_consumer_get(pipit_client* client, pipit_str stream, pipit_str name,
                                 int64_t timeout_ms, pipit_consumer_info* out, pipit_error* err);
PIPIT_API int pipit_consumer_list(pipit_client* client, pipit_str stream, int64_t timeout_ms,
                                  pipit_on_consumer on_consumer, void* ctx, pipit_error* err);
PIPIT_API int pipit_consumer_delete(pipit_client* client, pipit_str stream, pipit_str name,
                                    int64_t timeout_ms, pipit_error* err);

/* [client] These calls do not wait: use them in callbacks. `code` is 0 after a success. */
PIPIT_API int pipit_stream_create_then(pipit_client* client, const pipit_stream_config* config,
                                       int64_t timeout_ms, pipit_on_code on_created, void* ctx,
                                       pipit_release release, pipit_error* err);
PIPIT_API int pipit_consumer_create_then(pipit_client* client, pipit_str stream,
                                         const pipit_consumer_config* config, int64_t timeout_ms,
                                         pipit_on_code on_created, void* ctx, pipit_release release,
                                         pipit_error* err);

/* [client] Waits for at least one message, and writes up to `most` available ones to out[]. The
 * program frees each by pipit_kept_free(). *count is 0 if none arrived in time.
 * PIPIT_TIMEOUT: the server has not answered at all. */
PIPIT_API int pipit_consumer_fetch(pipit_client* client, pipit_str stream, pipit_str name,
                                   size_t most, int64_t timeout_ms, pipit_kept** out, size_t* count,
                                   pipit_error* err);
/* [client] `on_end` may be null. Do not use pipit_sub_close_after() with this subscription. */
PIPIT_API int pipit_consumer_consume(pipit_client* client, pipit_str stream, pipit_str name,
                                     pipit_on_msg on_msg, pipit_on_end on_end, void* ctx,
                                     pipit_release release, pipit_sub** out, pipit_error* err);

typedef struct {
  /* How many messages the client may hold at a time, counting the one in the callback; 0: 256. */
  size_t max_messages;
} pipit_consume_options;
/* [client] Does the same with options, which may be null. */
PIPIT_API int pipit_consumer_consume_with(pipit_client* client, pipit_str stream, pipit_str name,
                                          const pipit_consume_options* options, pipit_on_msg on_msg,
                                          pipit_on_end on_end, void* ctx, pipit_release release,
                                          pipit_sub** out, pipit_error* err);
/* [client] Does the same with named options, which may be null: max_messages, batch_acks, on_end.
 * ConsumeOptions describes them. */
PIPIT_API int pipit_consumer_consume_with_options(pipit_client* client, pipit_str stream,
                                                  pipit_str name, const pipit_options* options,
                                                  pipit_on_msg on_msg, void* ctx,
                                                  pipit_release release, pipit_sub** out,
                                                  pipit_error* err);

/* [client] JetStream::work(): runs `on_job` on worker threads, where it may block. It ends each job with
 * pipit_ack() or pipit_term(). This call does not wait. Options: concurrency, keep_alive, on_end. */
PIPIT_API int pipit_consumer_work(pipit_client* client, pipit_str stream, pipit_str name,
                                  const pipit_options* options, pipit_on_msg on_job, void* ctx,
                                  pipit_release release, pipit_sub** out, pipit_error* err);
/* [client] JetStream::read_ordered(): delivers a stream's messages once and in order, without
 * acknowledgements. Options: filter_subjects (a list), start_seq, start_time_ns, headers_only, on_end, and
 * deliver_policy ("all", "last", "new", "by_start_sequence", "by_start_time" or "last_per_subject"). */
PIPIT_API int pipit_stream_read_ordered(pipit_client* client, pipit_str stream,
                                        const pipit_options* options, int64_t timeout_ms,
                                        pipit_on_msg on_msg, void* ctx, pipit_release release,
                                        pipit_sub** out, pipit_error* err);
/* [client] Calls `on_done` before the first message. */
PIPIT_API int pipit_stream_read_ordered_then(pipit_client* client, pipit_str stream,
                                             const pipit_options* options, int64_t timeout_ms,
                                             pipit_on_msg on_msg, pipit_on_sub on_done, void* ctx,
                                             pipit_release release, pipit_error* err);

/* The kinds of acknowledgement. */
enum pipit_verdict {
  PIPIT_ACK,         /* the work is done */
  PIPIT_NAK,         /* deliver the message again, after `delay_ns` */
  PIPIT_IN_PROGRESS, /* the work continues: the time of ack_wait starts again */
  PIPIT_TERM         /* the work has failed; do not deliver the message again */
};
/* [client] Acknowledges a message of a consumer. `verdict`: see enum pipit_verdict. */
PIPIT_API int pipit_ack(pipit_client* client, const pipit_msg* msg, int verdict, int64_t delay_ns,
                        pipit_error* err);
/* [client] Stops redelivery like PIPIT_TERM, with a reason for the advisory and the dead letter. */
PIPIT_API int pipit_term(pipit_client* client, const pipit_msg* msg, pipit_str reason,
                         pipit_error* err);
/* [client] Acknowledges a message by PIPIT_ACK, and returns when that is stored. */
PIPIT_API int pipit_ack_wait(pipit_client* client, const pipit_msg* msg, int64_t timeout_ms,
                             pipit_error* err);

typedef struct {
  pipit_str stream, consumer; /* valid as long as the message */
  uint64_t stream_seq, consumer_seq, attempt, pending;
  int64_t stored_ns;
} pipit_delivery;
/* [any] Returns from which stream and consumer a message comes. */
PIPIT_API int pipit_delivery_of(const pipit_msg* msg, pipit_delivery* out, pipit_error* err);

/* -- Job queues. Set their keys by `more`: "\"metadata\":{\"pipit.dead_letters_of\":\"JOBS\"}" -- */

enum pipit_dead_reason { PIPIT_DEAD_MAX_DELIVER, PIPIT_DEAD_TERMINATED };
/* See DeadLetter. The texts are valid as long as the message. */
typedef struct {
  pipit_str stream, consumer;
  uint64_t seq;
  int64_t stored_ns;
  uint64_t deliveries;
  int reason; /* enum pipit_dead_reason */
  pipit_str text, msg_id, id;
} pipit_dead_letter;
/* [any] Returns the origin of a dead letter, or of a replayed job. */
PIPIT_API int pipit_dead_letter_of(const pipit_msg* msg, pipit_dead_letter* out, pipit_error* err);

/* See ReplayOptions and Replayed. */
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
/* [client] Gives dead letters back to their consumer. `options` and `out` may be null. */
PIPIT_API int pipit_replay(pipit_client* client, pipit_str receiver, pipit_str stream,
                           pipit_str consumer, const pipit_replay_options* options,
                           int64_t timeout_ms, pipit_replayed* out, pipit_error* err);
PIPIT_API int pipit_replay_then(pipit_client* client, pipit_str receiver, pipit_str stream,
                                pipit_str consumer, const pipit_replay_options* options,
                                int64_t timeout_ms, pipit_on_replayed on_done, void* ctx,
                                pipit_release release, pipit_error* err);

/* -- More calls that do not wait; all are [client] -- */

/* A call about one stream or consumer passes a list of one. */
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
