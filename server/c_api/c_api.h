// Shared by both halves of the C interface: handles, errors, contexts.
#pragma once
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstring>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "pipit/pipit.h"
#include "pipit/server.h"
#include "server/c_api/handles.h"
#include "server/client/thread_exit.h"

// The objects behind handles. A pointer that the program passes leads to one only through Pinned.
struct pipit_server {
  std::unique_ptr<pipit::Server> server;
  int loop_pid = 0;  // the process whose libuv loop runs it; 0: it has no such loop
  std::thread::id owner = std::this_thread::get_id();
  // Only `owner` uses it: its running calls of pipit_server_stop_then(), whose callback may close the server.
  size_t stop_calls = 0;
};
struct pipit_client {
  std::shared_ptr<pipit::Client> client;
  std::string domain = {}, api_prefix = {};  // of JetStream; at most one is set
  // Counts the open handles of `client`, which closes with the last one.
  std::shared_ptr<std::atomic<size_t>> handles = std::make_shared<std::atomic<size_t>>(1);
};
struct pipit_sub {
  pipit::Subscription sub;
};

struct pipit_kept {
  pipit::Message message;
  pipit_msg msg;
};

namespace pipit::c {

inline std::string_view view(pipit_str text) {
  return text.data == nullptr ? std::string_view() : std::string_view(text.data, text.len);
}
inline pipit_str str(std::string_view text) { return {text.data(), text.size()}; }
// A length without bytes.
inline bool broken(pipit_str text) { return text.data == nullptr && text.len > 0; }
inline bool broken(const pipit_msg& msg) {
  return broken(msg.subject) || broken(msg.reply) || broken(msg.headers) || broken(msg.payload);
}
inline pipit_msg msg_of(const MessageView& view) {
  return {str(view.subject), str(view.reply), str(view.headers), str(view.payload), &view};
}

// A year is forever, and nothing that is added to it overflows.
inline std::chrono::milliseconds milliseconds(int64_t count) {
  return std::chrono::milliseconds(std::clamp<int64_t>(count, 0, int64_t{365} * 24 * 3600 * 1000));
}
inline JetStream streams_of(const Pinned<pipit_client>& client, int64_t timeout_ms = 5000) {
  const JetStream js(*client->client, milliseconds(timeout_ms));
  return client->api_prefix.empty() ? js.in_domain(client->domain)
                                    : js.with_api_prefix(client->api_prefix);
}
// A limit from a structure that a program has zeroed means no limit.
inline int64_t limit(int64_t value) { return value == 0 ? -1 : value; }
// A handle of a message, which is the caller's.
inline pipit_kept* keep(Message&& message) {
  auto* const kept = new pipit_kept{std::move(message), {}};
  kept->msg = msg_of(*kept->message);
  return kept;
}

// Says what failed in which call, and returns the code.
int fail(pipit_error* err, const char* call, const Error& error);
int invalid(pipit_error* err, const char* call, const char* text);
template <class T>
int answer(pipit_error* err, const char* call, const Result<T>& result) {
  return result.ok() ? 0 : fail(err, call, result.error());
}
// The `code` argument of a callback. While it lives, pipit_callback_error() finds the error, so write code_of() in the
// expression that calls the program.
class CallbackCode {
 public:
  explicit CallbackCode(const Error* error)
      : error_(error), outer_(std::exchange(current_, error)) {}
  ~CallbackCode() { current_ = outer_; }
  CallbackCode(const CallbackCode&) = delete;

  // NOLINTNEXTLINE: implicit
  operator int() const { return error_ == nullptr ? 0 : static_cast<int>(error_->code); }
  // Null: there is no such callback on this thread, or its call has succeeded.
  static const Error* current() { return current_; }

 private:
  static inline thread_local const Error* current_ = nullptr;
  const Error* const error_;
  const Error* const outer_;
};
template <class T>
CallbackCode code_of(const Result<T>& result) {
  return CallbackCode(result.ok() ? nullptr : &result.error());
}
inline constexpr const char* kNullOut = "the output pointer is null";
inline constexpr const char* kNullCallback = "the callback is null";
inline constexpr const char* kBroken = "a string or list has a length, but its data is null";

// Null, or what is wrong with the arguments of a call that takes a callback.
const char* fault_of(const void* handle, bool has_callback, std::initializer_list<pipit_str> texts);
const char* fault_of(const Pin& handle, bool has_callback, std::initializer_list<pipit_str> texts);

// False: a pointer is null although there is something to read.
bool read_metadata(const pipit_pair* pairs, size_t count, std::map<std::string, std::string>& out);

// Options::on_login for the program's callback. Null, or what is wrong with it.
class Context;
const char* connect_login(const pipit_login_hook& hook, const Context& context, Options& options);

// A context of the program's: released once, with the last copy.
class Context {
 public:
  Context(void* ctx, pipit_release release) : held_(std::make_shared<Held>(ctx, release)) {}
  void* get() const { return held_->ctx; }

 private:
  struct Held {
    Held(void* given, pipit_release call) : ctx(given), release(call) {}
    Held(const Held&) = delete;
    ~Held() {
      if (release != nullptr) call_or_park(release, ctx);
    }
    void* const ctx;
    const pipit_release release;
  };
  std::shared_ptr<Held> held_;
};

// Callbacks that pass a result on to the program.
OnResult<void>::Function reporting(pipit_on_code on_done, const Context& context);
OnResult<uint64_t>::Function reporting(pipit_on_count on_done, const Context& context);
OnResult<Subscription>::Function reporting(pipit_on_sub on_done, const Context& context);
template <class T, class Item, class Convert>
std::function<void(Result<std::vector<T>>)> reporting_list(
    void (*on_done)(void*, int, const Item*, size_t), const Context& context, Convert convert) {
  return [on_done, context, convert](const Result<std::vector<T>>& all) {
    std::vector<Item> list;
    if (all.ok())
      for (const T& one : all.value()) list.push_back(convert(one));
    on_done(context.get(), code_of(all), list.data(), list.size());
  };
}

inline auto message_callback(pipit_on_msg on_msg, const Context& context) {
  return [on_msg, context](const MessageView& message) {
    const pipit_msg msg = msg_of(message);
    on_msg(context.get(), &msg);
  };
}
void pass_status(pipit_on_status on_status, void* ctx, const ClientStatus& from);

// `on_end` may be null.
inline std::function<void(const Error&)> end_callback(pipit_on_end on_end, const Context& context,
                                                      const char* call) {
  if (on_end == nullptr) return nullptr;
  return [on_end, context, call](const Error& error) {
    pipit_error why{};
    fail(&why, call, error);
    on_end(context.get(), &why);
  };
}

}  // namespace pipit::c
