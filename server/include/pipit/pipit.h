/* pipit/pipit.h -- a NATS broker inside a C program, and for languages that call C.
 *
 * This is the C form of pipit/server.h, client.h, jetstream.h and key_value.h. These headers
 * describe the guarantees of each call in detail.
 *
 * Threads.   [any]: any thread. [owner]: the thread that opened the server. [client]: any thread,
 *            until the client is closed; the call may wait while the queue of the client is full,
 *            see "Queue" in client.h. [callback]: only in the callback that got the argument.
 * Errors.    A call that can fail returns 0 or one of enum pipit_code. If `err` is not null, it
 *            fills *err; err->text begins with the name of the call. A null handle or pointer is
 *            PIPIT_INVALID_ARGUMENT, not a crash, unless the call allows null.
 * Texts.     A pipit_str has bytes and a length, and needs no zero at the end. {NULL, 0} is empty.
 *            Pipit copies the texts that it needs after the call, except payloads that are handed
 *            over.
 * Contexts.  Each `ctx` parameter comes with a `release` callback, which may be null. Pipit calls
 *            it exactly once, when it no longer needs `ctx`: before the call returns if the call
 *            fails, otherwise later, and perhaps on another thread. `release` must not call Pipit.
 * Callbacks. They run on a thread of the server. They must not block, throw an exception or call
 *            longjmp.
 * Handles.   Each handle has to be freed once, by the pipit_*_close() or pipit_*_free() of its
 *            kind, in any order. Null is allowed. A client whose server was closed returns PIPIT_CLOSED. */
#pragma once
#include <pipit/export.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The version of this interface. pipit_server_open() compares it with that of the library. */
#define PIPIT_ABI 1u

enum pipit_code {
  PIPIT_OK = 0,
  PIPIT_INVALID_ARGUMENT = 1, /* an argument is not valid, or the call is not allowed here */
  PIPIT_INVALID_CONFIG = 2,   /* the text lists the errors, one a line, as far as there is room */
  PIPIT_NOT_BUILT = 3,        /* this library does not have the feature, or has another PIPIT_ABI */
  PIPIT_ADDRESS = 4,          /* a port could not be opened */
  PIPIT_IO = 5,               /* a file or socket call failed; see sys_errno */
  PIPIT_CLOSED = 6,           /* the server or client is closed */
  PIPIT_EXHAUSTED = 7,        /* a limit was reached */
  PIPIT_DENIED = 8,           /* the client does not have the permission */
  PIPIT_SLOW_CONSUMER = 9,    /* a queue is full; try again later */
  PIPIT_NO_RESPONDERS = 10,   /* nobody subscribes to the subject of the request */
  PIPIT_TIMEOUT = 11,         /* the time limit has passed */
  PIPIT_NOT_FOUND = 12,       /* the stream, consumer, message or key does not exist */
  PIPIT_CONFLICT = 13,        /* it exists already, or has changed since */
  PIPIT_REFUSED = 14,         /* JetStream refuses the request; the text says why */
  PIPIT_WOULD_BLOCK = PIPIT_SLOW_CONSUMER /* another name for the same error */
};

typedef struct pipit_server pipit_server;
typedef struct pipit_client pipit_client;
typedef struct pipit_sub pipit_sub;
typedef struct pipit_kept pipit_kept;      /* a message that the program owns */
typedef struct pipit_kept pipit_owned_msg; /* another name for the same type */

typedef struct {
  const char* data;
  size_t len;
} pipit_str;

typedef struct {
  uint16_t code;     /* enum pipit_code */
  int32_t sys_errno; /* errno of the system, or the err_code of an error of JetStream; else 0 */
  char text[500];    /* ends with a zero */
} pipit_error;

/* Valid until the callback returns that gets it. For publishing, set `own` to null. */
typedef struct {
  pipit_str subject;
  pipit_str reply; /* the subject for an answer; empty if the sender expects none */
  /* "NATS/1.0\r\nName: value\r\n\r\n", or empty; see pipit_headers_add() */
  pipit_str headers;
  pipit_str payload;
  const void* own; /* Pipit's */
} pipit_msg;

typedef void (*pipit_release)(void* ctx);
typedef void (*pipit_on_msg)(void* ctx, const pipit_msg* msg);
/* If `code` is 0, `msg` is the reply. Otherwise `code` is the error, and `msg` is null. */
typedef void (*pipit_on_reply)(void* ctx, int code, const pipit_msg* msg);
typedef void (*pipit_on_done)(void* ctx);

enum pipit_log_level {
  PIPIT_LOG_FATAL,
  PIPIT_LOG_ERROR,
  PIPIT_LOG_WARNING,
  PIPIT_LOG_INFO,
  PIPIT_LOG_DEBUG,
  PIPIT_LOG_TRACE
};
/* Several threads may call it at the same time. It must not use a client. */
typedef void (*pipit_on_log)(void* ctx, int level, pipit_str line);

enum pipit_event_kind {
  PIPIT_CONNECTED,
  PIPIT_AUTHENTICATED,
  PIPIT_AUTH_FAILED,
  PIPIT_DISCONNECTED
};
typedef struct {
  int kind;     /* enum pipit_event_kind */
  uint64_t cid; /* the number of the client, as in /connz */
  /* "tcp", "websocket", "mqtt", "mqtt-websocket", "in-process", or "leafnode" for another server */
  pipit_str transport;
  pipit_str host;
  uint16_t port;
  pipit_str name, user; /* from the client's login; empty before */
  pipit_str reason;     /* for PIPIT_AUTH_FAILED and PIPIT_DISCONNECTED */
} pipit_event;
/* Called on the thread that serves the client, between messages. It may use clients. */
typedef void (*pipit_on_event)(void* ctx, const pipit_event* event);

/* Who runs the server, and callbacks. All fields zero: threads of its own, and no callbacks. */
typedef struct {
  int caller_driven; /* not 0: the program runs the server by pipit_server_poll() */
  int dont_listen; /* not 0: open no port; only clients of this process and pipit_server_adopt() */
  struct uv_loop_s* loop; /* not null: run on this libuv loop, which has to outlive the server */
  pipit_on_log on_log;
  void* log_ctx;
  pipit_release log_release;
  pipit_on_event on_event;
  void* event_ctx;
  pipit_release event_release;
} pipit_hooks;

/* -- The program decides about logins: pipit/login.h -- */

typedef struct pipit_answer pipit_answer;

/* What a client on a socket sent to log in. It is valid until the callback returns. */
typedef struct {
  uint64_t cid;
  pipit_str transport; /* "tcp", "websocket", "mqtt" or "mqtt-websocket" */
  pipit_str host;
  uint16_t port;
  pipit_str name; /* what the client calls itself */
  pipit_str user, password, token, jwt;
  pipit_str certificate; /* the subject of the client's TLS certificate; empty if it has none */
  const void* own;       /* Pipit's */
} pipit_login;

/* [callback] A header or cookie of the HTTP request that began the WebSocket; empty if there is
 * none. pipit_login_hook.headers has to name the header, for cookies "Cookie". */
PIPIT_API pipit_str pipit_login_header(const pipit_login* login, pipit_str name);
PIPIT_API pipit_str pipit_login_cookie(const pipit_login* login, pipit_str name);

/* The program owns `answer`: it answers now or later, on any thread, and then frees it. */
typedef void (*pipit_on_login)(void* ctx, const pipit_login* login, pipit_answer* answer);

typedef struct {
  pipit_on_login on_login;
  void* ctx;
  pipit_release release;
  const pipit_str* headers; /* headers of a WebSocket's HTTP request that on_login needs */
  size_t header_count;
} pipit_login_hook;

typedef struct {
  const pipit_str* patterns;
  size_t count;
} pipit_subjects;

/* All fields zero: a user without a name, in the global account, who may do everything. */
typedef struct {
  pipit_str name;
  pipit_str account; /* an account of the configuration; empty: the global account */
  pipit_subjects publish_allow, publish_deny, subscribe_allow, subscribe_deny;
  int64_t max_responses; /* see Permissions::max_responses */
  int64_t expires_ns;    /* Unix time at which it is disconnected; 0: never */
} pipit_user;

/* [any] Accepts the client; `user` may be null. PIPIT_INVALID_ARGUMENT: `user` is not valid, and
 * the client still waits. PIPIT_CLOSED: it was answered before or has left, or the server stopped. */
PIPIT_API int pipit_login_accept(const pipit_answer* answer, const pipit_user* user,
                                 pipit_error* err);
/* [any] Refuses the client. `reason` appears in the log only. */
PIPIT_API int pipit_login_refuse(const pipit_answer* answer, pipit_str reason, pipit_error* err);
/* [any] Returns 1 if an answer has no effect any more, or if `answer` is null. */
PIPIT_API int pipit_login_over(const pipit_answer* answer);
/* [any] `answer` may be null. A client without an answer is closed after the login's time limit. */
PIPIT_API void pipit_answer_free(pipit_answer* answer);

/* [any] The PIPIT_ABI of the header that the library was built with. */
PIPIT_API uint32_t pipit_abi(void);
/* [any] Checks the text of a nats-server configuration. Opens no port and no store. */
PIPIT_API int pipit_config_check(pipit_str config, pipit_error* err);

/* -- Server -- */

/* Opens a server and its ports, but accepts no connections yet. Pass PIPIT_ABI as `abi`. `config`
 * is the text of a nats-server configuration, or empty. Settings for files of the process
 * (pid_file, log_file, ports_file_dir) are ignored. `hooks` may be null. For streams without a
 * disk, write `jetstream { store_dir: ":memory:" }`. */
PIPIT_API int pipit_server_open(uint32_t abi, pipit_str config, const pipit_hooks* hooks,
                                pipit_server** out, pipit_error* err);
/* Does the same for a program that decides about logins. `login` is copied. */
PIPIT_API int pipit_server_open_with_login(uint32_t abi, pipit_str config, const pipit_hooks* hooks,
                                           const pipit_login_hook* login, pipit_server** out,
                                           pipit_error* err);
/* [owner] Accepts connections. */
PIPIT_API int pipit_server_start(pipit_server* server, pipit_error* err);
/* [any] Server::lame_duck(). `done` is called when no client is left; it may be null. */
PIPIT_API int pipit_server_lame_duck(pipit_server* server, pipit_on_done done, void* ctx,
                                     pipit_release release, pipit_error* err);
/* [any] Server::stop(): stops the server. With threads of its own, it waits for their end. */
PIPIT_API int pipit_server_stop(pipit_server* server, pipit_error* err);
/* [any] Server::stop(done): does not wait, and calls `done` when the server has stopped. */
PIPIT_API int pipit_server_stop_then(pipit_server* server, pipit_on_done done, void* ctx,
                                     pipit_release release, pipit_error* err);
/* [owner] Stops the server like ~Server(), and frees it. Not in a callback. Null is allowed. */
PIPIT_API void pipit_server_close(pipit_server* server);

/* [any] The open ports. 0: this port is off, or `server` is null. */
PIPIT_API uint16_t pipit_server_client_port(const pipit_server* server);
PIPIT_API uint16_t pipit_server_websocket_port(const pipit_server* server);
PIPIT_API uint16_t pipit_server_monitor_port(const pipit_server* server);
PIPIT_API uint16_t pipit_server_leafnode_port(const pipit_server* server);
PIPIT_API pipit_str pipit_server_id(const pipit_server* server);

/* A connection to another server as leaf node or hub, or a remote that has none. */
typedef struct {
  int connected;
  int is_spoke;      /* not 0: this server is the leaf node, and the other one its hub */
  pipit_str account; /* of this server */
  pipit_str server;  /* the name of the other one */
  pipit_str host;
  uint16_t port;
  pipit_str url;      /* the first one of a remote without a connection */
  pipit_str fault;    /* why its last attempt has failed */
  uint64_t id;        /* as in pipit_event and /leafz */
  int64_t round_trip; /* nanoseconds */
  uint64_t pending_bytes, subscriptions;
  uint64_t sent_messages, sent_bytes, received_messages, received_bytes;
} pipit_leafnode;
/* On a reactor. The list is valid while this runs. */
typedef void (*pipit_on_leafnodes)(void* ctx, const pipit_leafnode* list, size_t count);
/* [any] Calls `done` once; never, if the server stops before. */
PIPIT_API int pipit_server_leafnodes(pipit_server* server, pipit_on_leafnodes done, void* ctx,
                                     pipit_release release, pipit_error* err);

/* The outbox of a remote: numbers of messages, since the start of the server where nothing else is
 * said. */
typedef struct {
  pipit_str stream, account;
  pipit_str fault;                 /* why the hub does not take messages now; empty: it does */
  uint64_t waiting, waiting_bytes; /* now: the hub has not acknowledged them */
  uint64_t sent;                   /* acknowledged by the hub */
  uint64_t repeated;               /* sent again although the hub may have them */
  uint64_t refused;                /* refused by the hub, and tried again later */
  uint64_t deleted;                /* by max_bytes or max_age; the hub never got them */
} pipit_outbox;
/* The list is valid while this runs. */
typedef void (*pipit_on_outboxes)(void* ctx, const pipit_outbox* list, size_t count);
/* [any] Calls `done` once, before it returns. */
PIPIT_API int pipit_server_outboxes(pipit_server* server, pipit_on_outboxes done, void* ctx,
                                    pipit_error* err);

enum pipit_handover { PIPIT_HANDOVER_NATS, PIPIT_HANDOVER_WEBSOCKET };
/* [any] Server::adopt(): passes a connected socket to the server, with the bytes that were read
 * from it. After an error the program still owns the socket. */
PIPIT_API int pipit_server_adopt(pipit_server* server, int fd, pipit_str read_already, int handover,
                                 pipit_error* err);

/* [any] Server::reload(): applies another configuration, completely or not at all. The callbacks
 * stay. PIPIT_INVALID_ARGUMENT: the text names the settings that a running server cannot change. */
PIPIT_API int pipit_server_reload(pipit_server* server, pipit_str config, pipit_error* err);
/* [any] Reads the files of TLS certificates again. After an error the old ones stay in use. */
PIPIT_API int pipit_server_reload_certificates(pipit_server* server, pipit_error* err);

/* [owner] For a server with pipit_hooks.caller_driven: wait until the fd is readable or the timeout
 * has passed (milliseconds; -1: no limit), then call pipit_server_poll(). For other servers the fd
 * and the timeout are -1, and pipit_server_poll() returns an error. */
PIPIT_API int pipit_server_fd(const pipit_server* server);
PIPIT_API int64_t pipit_server_timeout(const pipit_server* server);
PIPIT_API int pipit_server_poll(pipit_server* server, pipit_error* err);

/* -- Client -- */

typedef struct {
  pipit_str name;
  pipit_str user, password, token;
  int no_echo; /* not 0: the client does not receive the messages that it publishes */
} pipit_client_options;

/* [any] Creates a client in this process. `options` may be null. */
PIPIT_API int pipit_connect(pipit_server* server, const pipit_client_options* options,
                            pipit_client** out, pipit_error* err);
/* [any] Creates a client in an account of the configuration; an empty `account` is the global one.
 * With credentials, the client is in the account of its user instead. */
PIPIT_API int pipit_connect_in(pipit_server* server, pipit_str account,
                               const pipit_client_options* options, pipit_client** out,
                               pipit_error* err);
/* [client] Closes the client and its subscriptions, and frees the handle, which may be null. */
PIPIT_API void pipit_client_close(pipit_client* client);
/* [any] Returns 1 if the client is closed or null. */
PIPIT_API int pipit_client_closed(const pipit_client* client);
/* [any] The `cid` of the client in /connz; 0 if `client` is null. */
PIPIT_API uint64_t pipit_client_id(const pipit_client* client);

/* [client] Publishes a message, and copies the payload. */
PIPIT_API int pipit_publish(pipit_client* client, pipit_str subject, pipit_str reply,
                            pipit_str payload, pipit_error* err);
/* [client] Publishes a message with headers. If `release` is not null, the payload is not copied:
 * it has to stay unchanged until release(ctx) is called, which also happens after an error. */
PIPIT_API int pipit_publish_msg(pipit_client* client, const pipit_msg* msg, pipit_release release,
                                void* ctx, pipit_error* err);
/* [client] Answers a request. */
PIPIT_API int pipit_respond(pipit_client* client, const pipit_msg* msg, pipit_str payload,
                            pipit_error* err);
/* [client] Subscriptions with the same `queue` share the messages; it may be empty. */
PIPIT_API int pipit_subscribe(pipit_client* client, pipit_str subject, pipit_str queue,
                              pipit_on_msg on_msg, void* ctx, pipit_release release,
                              pipit_sub** out, pipit_error* err);
/* [any] Unsubscribes, waits for a running callback, and frees the handle, which may be null. If a
 * callback of this subscription calls it, that callback is the last one. */
PIPIT_API void pipit_sub_close(pipit_sub* sub);
/* [any] Unsubscribes after `count` messages, counting earlier ones. The handle stays valid. */
PIPIT_API int pipit_sub_close_after(pipit_sub* sub, uint64_t count, pipit_error* err);
/* [client] Unsubscribes, and waits until the callback has run for all messages that have arrived.
 * Not in a callback, and not on the home thread of the client. The handle stays valid.
 * PIPIT_TIMEOUT: the callback did not get all of them. */
PIPIT_API int pipit_sub_drain(pipit_sub* sub, int64_t timeout_ms, pipit_error* err);
/* [client] Does not wait: calls `on_done` after the last call of the subscription's callback. */
PIPIT_API int pipit_sub_drain_then(pipit_sub* sub, pipit_on_done on_done, void* ctx,
                                   pipit_release release, pipit_error* err);
/* [client] Sends a request. `on_reply` is called once, with the reply or an error. */
PIPIT_API int pipit_request(pipit_client* client, const pipit_msg* msg, int64_t timeout_ms,
                            pipit_on_reply on_reply, void* ctx, pipit_release release,
                            pipit_error* err);
/* [client] Sends a request and waits for the reply. Not on the home thread of the client. */
PIPIT_API int pipit_request_wait(pipit_client* client, const pipit_msg* msg, int64_t timeout_ms,
                                 pipit_kept** out, pipit_error* err);
/* [client] Client::flush(): waits until all earlier calls of this client have taken effect. */
PIPIT_API int pipit_flush(pipit_client* client, int64_t timeout_ms, pipit_error* err);

/* -- Messages -- */

/* [callback] Keeps a message after the callback, until pipit_kept_free(). */
PIPIT_API int pipit_keep(const pipit_msg* msg, pipit_kept** out, pipit_error* err);
/* [any] The contents of a kept message; null if `kept` is null. */
PIPIT_API const pipit_msg* pipit_kept_msg(const pipit_kept* kept);
PIPIT_API void pipit_kept_free(pipit_kept* kept);

/* Returns 1 and sets *value to the value of the first header `name`; returns 0 if it is missing. */
PIPIT_API int pipit_header(pipit_str headers, pipit_str name, pipit_str* value);
/* The status in the first line of the headers, such as "503". Most messages have none. */
PIPIT_API pipit_str pipit_header_status(pipit_str headers);
/* Adds a header to those in `buffer`, which have *len bytes; start with *len = 0. After an error
 * they are unchanged. PIPIT_EXHAUSTED: `capacity` is too small. */
PIPIT_API int pipit_headers_add(char* buffer, size_t capacity, size_t* len, pipit_str name,
                                pipit_str value, pipit_error* err);

/* -- Streams: pipit/jetstream.h --
 *
 * Set all fields of a structure to zero, then those that you need: zero means NATS's default,
 * and for limits that there is none. Calls with `timeout_ms` wait for the server, so they are
 * not allowed in a callback and on the home thread of the client. Times are in nanoseconds,
 * dates since 1970. Callbacks without a `release` are called before the call returns, on the
 * same thread; their arguments are valid until they return. */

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
  PIPIT_DELIVER_LAST_PER_SUBJECT,
  /* Other names for the same values. */
  PIPIT_DELIVER_BY_START_SEQUENCE = PIPIT_DELIVER_FROM_SEQUENCE,
  PIPIT_DELIVER_BY_START_TIME = PIPIT_DELIVER_FROM_TIME
};
enum pipit_ack_policy {
  PIPIT_ACK_EACH,       /* every message has to be acknowledged, or it is delivered again */
  PIPIT_ACK_NONE,       /* a message counts as acknowledged when it is delivered */
  PIPIT_ACK_ALL_BEFORE, /* an acknowledgement also covers all earlier messages */
  /* Other names for the same values. */
  PIPIT_ACK_EXPLICIT = PIPIT_ACK_EACH,
  PIPIT_ACK_ALL = PIPIT_ACK_ALL_BEFORE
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
typedef void (*pipit_on_code)(void* ctx, int code);
PIPIT_API int pipit_stream_create_then(pipit_client* client, const pipit_stream_config* config,
                                       int64_t timeout_ms, pipit_on_code on_created, void* ctx,
                                       pipit_release release, pipit_error* err);
PIPIT_API int pipit_consumer_create_then(pipit_client* client, pipit_str stream,
                                         const pipit_consumer_config* config, int64_t timeout_ms,
                                         pipit_on_code on_created, void* ctx, pipit_release release,
                                         pipit_error* err);

/* [client] Waits for at least one message, and writes up to `most` available ones to out[]. The
 * program frees each by pipit_kept_free(). *count is 0 if none arrived in time. */
PIPIT_API int pipit_consumer_fetch(pipit_client* client, pipit_str stream, pipit_str name,
                                   size_t most, int64_t timeout_ms, pipit_kept** out, size_t* count,
                                   pipit_error* err);
/* Called if no more messages will come although the subscription is open. */
typedef void (*pipit_on_end)(void* ctx, const pipit_error* why);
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

/* The kinds of acknowledgement. */
enum pipit_verdict {
  PIPIT_DONE,        /* the work is done */
  PIPIT_AGAIN,       /* deliver the message again, after `delay_ns` */
  PIPIT_IN_PROGRESS, /* the work continues: the time of ack_wait starts again */
  PIPIT_GIVE_UP,     /* the work has failed; do not deliver the message again */
  /* Other names for the same values. */
  PIPIT_ACK = PIPIT_DONE,
  PIPIT_NAK = PIPIT_AGAIN,
  PIPIT_TERM = PIPIT_GIVE_UP
};
/* [client] Acknowledges a message of a consumer. `verdict`: see enum pipit_verdict. */
PIPIT_API int pipit_ack(pipit_client* client, const pipit_msg* msg, int verdict, int64_t delay_ns,
                        pipit_error* err);
/* [client] Acknowledges a message by PIPIT_DONE, and returns when that is stored. */
PIPIT_API int pipit_ack_wait(pipit_client* client, const pipit_msg* msg, int64_t timeout_ms,
                             pipit_error* err);

typedef struct {
  pipit_str stream, consumer; /* valid as long as the message */
  uint64_t stream_seq, consumer_seq, attempt, pending;
  int64_t stored_ns;
} pipit_delivery;
/* [any] Returns from which stream and consumer a message comes. */
PIPIT_API int pipit_delivery_of(const pipit_msg* msg, pipit_delivery* out, pipit_error* err);

/* -- Key-value buckets: pipit/key_value.h -- */

typedef struct pipit_kv pipit_kv;

typedef struct {
  pipit_str bucket;
  pipit_str description;
  uint8_t history; /* 0: 1 */
  int64_t ttl_ns, marker_ttl_ns;
  int64_t max_bytes, max_value_size;
  int storage; /* enum pipit_storage */
  int compress;
} pipit_bucket_config;

/* [client] The handle may be used on the same threads as the client, and may outlive it. */
PIPIT_API int pipit_kv_create(pipit_client* client, const pipit_bucket_config* config,
                              int64_t timeout_ms, pipit_kv** out, pipit_error* err);
PIPIT_API int pipit_kv_open(pipit_client* client, pipit_str bucket, int64_t timeout_ms,
                            pipit_kv** out, pipit_error* err);
/* If `code` is 0, the program owns `kv`. Otherwise `code` is the error, and `kv` is null. */
typedef void (*pipit_on_kv)(void* ctx, int code, pipit_kv* kv);
/* [client] Creates a bucket without waiting. */
PIPIT_API int pipit_kv_create_then(pipit_client* client, const pipit_bucket_config* config,
                                   int64_t timeout_ms, pipit_on_kv on_created, void* ctx,
                                   pipit_release release, pipit_error* err);
/* [any] Frees the handle, which may be null. The bucket is not deleted. */
PIPIT_API void pipit_kv_close(pipit_kv* kv);
/* [client] Deletes a bucket with all its values. */
PIPIT_API int pipit_kv_delete_bucket(pipit_client* client, pipit_str bucket, int64_t timeout_ms,
                                     pipit_error* err);

enum pipit_operation { PIPIT_PUT, PIPIT_ERASE, PIPIT_PURGE };
typedef struct {
  pipit_str key, value;
  uint64_t revision;
  int64_t time_ns;
  int operation;    /* enum pipit_operation */
  uint64_t pending; /* of a watch: entries that follow this one immediately */
} pipit_entry;
typedef void (*pipit_on_entry)(void* ctx, const pipit_entry* entry);

/* [client] The following calls wait for up to the `timeout_ms` with which the handle was created.
 * Reads the latest value or, if `revision` is not 0, the entry with that revision, which may be a
 * deletion. The program frees the entry by pipit_entry_free(). */
PIPIT_API int pipit_kv_get(pipit_kv* kv, pipit_str key, uint64_t revision, const pipit_entry** out,
                           pipit_error* err);
PIPIT_API void pipit_entry_free(const pipit_entry* entry);
/* [client] The following four calls write the new revision to *out, which may be null. */
PIPIT_API int pipit_kv_put(pipit_kv* kv, pipit_str key, pipit_str value, uint64_t* out,
                           pipit_error* err);
/* Stores a value only if the key has none; otherwise PIPIT_CONFLICT. */
PIPIT_API int pipit_kv_create_key(pipit_kv* kv, pipit_str key, pipit_str value, int64_t ttl_s,
                                  uint64_t* out, pipit_error* err);
/* Stores a value only if `revision` is still the last one of the key; otherwise PIPIT_CONFLICT. */
PIPIT_API int pipit_kv_update(pipit_kv* kv, pipit_str key, pipit_str value, uint64_t revision,
                              uint64_t* out, pipit_error* err);
/* Deletes a key and, if `purge` is not 0, its earlier values. */
PIPIT_API int pipit_kv_delete(pipit_kv* kv, pipit_str key, int purge, uint64_t* out,
                              pipit_error* err);
/* If `code` is 0, `entry` is the value. Otherwise `code` is the error, and `entry` is null. */
typedef void (*pipit_on_value)(void* ctx, int code, const pipit_entry* entry);
/* If `code` is 0, the value is stored. */
typedef void (*pipit_on_revision)(void* ctx, int code, uint64_t revision);
/* [client] These two calls do not wait. */
PIPIT_API int pipit_kv_get_then(pipit_kv* kv, pipit_str key, pipit_on_value on_value, void* ctx,
                                pipit_release release, pipit_error* err);
PIPIT_API int pipit_kv_put_then(pipit_kv* kv, pipit_str key, pipit_str value,
                                pipit_on_revision on_done, void* ctx, pipit_release release,
                                pipit_error* err);
/* [client] Lists keys that have a value, without it. `pattern` may have wildcards; empty: all. */
PIPIT_API int pipit_kv_keys(pipit_kv* kv, pipit_str pattern, pipit_on_entry on_entry, void* ctx,
                            pipit_error* err);
/* [client] Calls `on_entry` with all values that are kept of the key, the oldest first. */
PIPIT_API int pipit_kv_history(pipit_kv* kv, pipit_str key, pipit_on_entry on_entry, void* ctx,
                               pipit_error* err);

typedef struct {
  pipit_str pattern; /* empty: all keys */
  int history;       /* not 0: first report all values that are kept, not only the last ones */
  int updates_only;  /* not 0: report no existing values */
  int ignore_deletes, without_values;
  uint64_t from_revision;
} pipit_watch_options;
/* [client] Reports the existing values, then null once, then each change. `options` and `on_end`
 * may be null. */
PIPIT_API int pipit_kv_watch(pipit_kv* kv, const pipit_watch_options* options,
                             pipit_on_entry on_entry, pipit_on_end on_end, void* ctx,
                             pipit_release release, pipit_sub** out, pipit_error* err);

/* -- Services: pipit/service.h -- */

typedef struct pipit_service pipit_service;
typedef struct pipit_service_group pipit_service_group;
typedef struct pipit_service_request pipit_service_request;

typedef struct {
  pipit_str key, value;
} pipit_pair;

typedef struct {
  pipit_str name, version, description; /* `version` is a semantic version, such as "1.0.0" */
  const pipit_pair* metadata;
  size_t metadata_count;
  pipit_str queue_group; /* empty: "q" */
  int no_queue_group;    /* not 0: each instance gets every request */
} pipit_service_config;

/* [client] Starts a service, and does not wait. `on_end` may be null; see ServiceConfig::on_end. */
PIPIT_API int pipit_service_create(pipit_client* client, const pipit_service_config* config,
                                   pipit_on_end on_end, void* ctx, pipit_release release,
                                   pipit_service** out, pipit_error* err);
/* [any] Stops the service, and frees the handle, which may be null. */
PIPIT_API void pipit_service_close(pipit_service* service);
/* [any] The results of these two calls belong to `service`. The root is its outermost group. */
PIPIT_API pipit_str pipit_service_id(const pipit_service* service);
PIPIT_API const pipit_service_group* pipit_service_root(const pipit_service* service);
/* [any] Creates a group inside `parent`. An empty `queue_group` is that of `parent`. */
PIPIT_API int pipit_service_add_group(const pipit_service_group* parent, pipit_str prefix,
                                      pipit_str queue_group, int no_queue_group,
                                      pipit_service_group** out, pipit_error* err);
/* [any] Frees the handle, which may be null. The endpoints of the group stay. */
PIPIT_API void pipit_service_group_free(pipit_service_group* group);

typedef struct {
  pipit_str name, subject; /* an empty `subject` is the name */
  const pipit_pair* metadata;
  size_t metadata_count;
  pipit_str queue_group; /* empty: that of the group */
  int no_queue_group;
  /* May be null; see EndpointConfig::stats_data. It gets the `ctx` of the endpoint, and sets *json
   * to a text that stays valid until the next callback of this client. */
  void (*stats_data)(void* ctx, pipit_str* json);
} pipit_endpoint_config;
/* The program owns `request`: it answers now or later, on any thread, and then frees it. */
typedef void (*pipit_on_request)(void* ctx, pipit_service_request* request);
/* [client] */
PIPIT_API int pipit_service_add_endpoint(const pipit_service_group* group,
                                         const pipit_endpoint_config* config,
                                         pipit_on_request on_request, void* ctx,
                                         pipit_release release, pipit_error* err);

/* [any] The message, valid as long as `request`; null if `request` is null. */
PIPIT_API const pipit_msg* pipit_service_request_msg(const pipit_service_request* request);
/* [client] In these two calls `headers` may be empty; see pipit_headers_add(). */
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
/* [any] Calls `on_stats` for each endpoint, before it returns. */
PIPIT_API int pipit_service_stats(const pipit_service* service, pipit_on_endpoint_stats on_stats,
                                  void* ctx, pipit_error* err);
PIPIT_API int pipit_service_reset_stats(pipit_service* service, pipit_error* err);

/* [any] Service::stop(). The handle stays valid, also after the next two calls. */
PIPIT_API int pipit_service_stop(pipit_service* service, pipit_error* err);
/* [client] Service::drain(). Not in a callback, and not on the home thread of the client. */
PIPIT_API int pipit_service_drain(pipit_service* service, int64_t timeout_ms, pipit_error* err);
/* [client] Does the same without waiting. */
PIPIT_API int pipit_service_drain_then(pipit_service* service, int64_t timeout_ms,
                                       pipit_on_code on_done, void* ctx, pipit_release release,
                                       pipit_error* err);
/* [any] Returns 1 if the service has stopped or is null. */
PIPIT_API int pipit_service_stopped(const pipit_service* service);

/* -- Other names -- */

#define pipit_server_stop_async pipit_server_stop_then
#define pipit_sub_drain_async pipit_sub_drain_then
#define pipit_stream_create_async pipit_stream_create_then
#define pipit_stream_publish_async pipit_stream_publish_then
#define pipit_consumer_create_async pipit_consumer_create_then
#define pipit_kv_create_async pipit_kv_create_then
#define pipit_kv_get_async pipit_kv_get_then
#define pipit_kv_put_async pipit_kv_put_then
#define pipit_sub_auto_unsubscribe pipit_sub_close_after

#ifdef __cplusplus
}
#endif

#include <pipit/pipit_then.h>
