// pipit/await.h -- the calls that wait, for C++20 coroutines of any library.
//
//   auto reply = co_await pipit::request(client, "time", "", 1s);  // a Result<Message>
//
// `co_await pipit::call(object, arguments...)` returns what `object.call(arguments...)` returns, but
// suspends the coroutine instead of blocking the thread. PIPIT_AWAITABLE_CALLS below lists the calls.
// Asio's coroutines cannot await them: see pipit/asio.h.
//
// Arguments.  The call begins at co_await. Until then it refers to the variables that it was given,
//             and owns the temporaries. Pass options and configurations as variables: g++ 12 corrupts
//             a braced temporary such as PublishOptions{.id = "1"} inside a co_await expression.
// Threads.    The coroutine resumes on the home thread of the client, as one of its callbacks: it must
//             not block or throw out of resume(). After a call of Server it resumes on a reactor. It
//             is not suspended, and so stays on its thread, if the call fails at once or if next()
//             finds a message waiting.
// The end.    Each await ends exactly once. If the server stops or the client is closed, it ends with
//             Errc::closed. That happens on the home thread and perhaps after Client::close() has
//             returned, so do not use a Client after this error if it may have been destroyed. Stop a
//             server on a libuv loop before destroying it, or the coroutines resume in its destructor.
// Destroying. A coroutine may be destroyed while it waits, on the thread where it would resume. That
//             cancels the call.
// Cancelling. A cancelled call calls no Source, Sink or other function of the program any more, and
//             sends no further step. What it has sent may still take effect, and it still cleans up.
//             A put before its last step leaves the old object, and get_file() the old file. The
//             message of a Feed stays there. next() and fetch() of a consumer return their messages by
//             JetStream::give_back(). Through an import or a leaf link, a subscriber of ">" keeps their request
//             open: what the consumer delivers to it returns only after ack_wait.
//             drain() closes at once, as at its timeout. Calls of Server go on.
#pragma once
#include <pipit/cancellation.h>
#include <pipit/client.h>
#include <pipit/connect.h>
#include <pipit/feed.h>
#include <pipit/jetstream.h>
#include <pipit/key_value.h>
#include <pipit/object_store.h>
#include <pipit/server.h>

#include <atomic>
#include <chrono>
#include <concepts>
#include <coroutine>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

// The methods of Client, Subscription, JetStream, KeyValue, ObjectStore, Service and Server, and the
// static functions with their names here. A few more calls are at the end of this file.
// Programs must not use the macro.
// clang-format off
#define PIPIT_AWAITABLE_CALLS(METHOD, STATIC)                                                       \
  METHOD(request) METHOD(flush) METHOD(drain) METHOD(connect) METHOD(reload)                        \
  METHOD(publish) METHOD(fetch) METHOD(next) METHOD(ack_and_wait) METHOD(message)                   \
  METHOD(last_message) METHOD(delete_message)                                                       \
  METHOD(create_stream) METHOD(update_stream) METHOD(create_or_update_stream) METHOD(stream)        \
  METHOD(streams) METHOD(delete_stream) METHOD(purge)                                               \
  METHOD(create_consumer) METHOD(update_consumer) METHOD(consumer)                                  \
  METHOD(consumers) METHOD(delete_consumer) METHOD(replay) METHOD(read_ordered)                     \
  METHOD(info) METHOD(get) METHOD(put) METHOD(create) METHOD(update) METHOD(erase) METHOD(keys)     \
  METHOD(history) METHOD(watch)                                                                     \
  METHOD(status) METHOD(put_file) METHOD(put_from) METHOD(get_file) METHOD(get_to) METHOD(list)     \
  STATIC(create_bucket, KeyValue::create_bucket) STATIC(open_bucket, KeyValue::open)                \
  STATIC(create_or_update_bucket, KeyValue::create_or_update_bucket)                                \
  STATIC(delete_bucket, KeyValue::delete_bucket) STATIC(buckets, KeyValue::buckets)                 \
  STATIC(create_store, ObjectStore::create_store) STATIC(open_store, ObjectStore::open)             \
  STATIC(create_or_update_store, ObjectStore::create_or_update_store)                               \
  STATIC(delete_store, ObjectStore::delete_store) STATIC(stores, ObjectStore::stores)
// clang-format on

namespace pipit {
// Internal: not for programs.
namespace detail {

// Receives the result of one call. Only the thread that sets `settled` may call accept().
template <class T>
struct Outcome : Cancellation {
  virtual ~Outcome() = default;
  virtual void deliver(Result<T> result) = 0;
  void finish(Result<T> result) {
    if (settled.exchange(true)) return discard(result);
    accept(std::move(result));
  }
  void accept(Result<T> result) {
    if (!undo || !result.ok()) seal();
    const Scope of_the_program(nullptr);
    deliver(std::move(result));
  }
  // Disposes of a result that the program will not receive.
  void discard(Result<T>& result) const {
    if (undo && result.ok()) undo(result);
  }
  // Called when the program no longer waits for the result.
  void withdraw() {
    settled = true;
    cancel();
  }

  // Returns the result's messages to their feed or consumer, so that the call stays cancellable
  // until the program receives them. Set it before the call begins; may be null.
  std::function<void(Result<T>&)> undo;
  std::atomic<bool> settled{false};
  // Held while the call begins, and taken by deliver(): another thread must not go on with the
  // coroutine or handler while the call still uses its object and its arguments.
  std::recursive_mutex mutex;
};

// The callback of a call. If its last copy is destroyed without a call, it reports Errc::closed.
template <class T>
struct Completion {
  explicit Completion(const std::shared_ptr<Outcome<T>>& to)
      : outcome(to.get(), [to](Outcome<T>*) {
          if (to->settled) return;
          Cancellation::finish_abandoned([to] {
            to->finish(Error{Errc::closed, 0, "await", "the client or server is closed"});
          });
        }) {}
  void operator()(Result<T> result) const { outcome->finish(std::move(result)); }
  void operator()() const
    requires std::is_void_v<T>
  {
    outcome->finish({});
  }
  void operator()(Result<MessageView> reply) const
    requires std::is_same_v<T, Message>
  {
    outcome->finish(reply.ok() ? Result<T>(reply.value().retain()) : reply.take_error());
  }
  std::shared_ptr<Outcome<T>> outcome;
};

// Begins a call. Hold the mutex of `outcome` meanwhile.
template <class T, class Start>
void begin(Start& start, const std::shared_ptr<Outcome<T>>& outcome) {
  const Completion<T> done(outcome);
  if constexpr (std::is_void_v<decltype(start(done))>)
    start(done);
  else if (auto started = start(done); !started.ok())
    done(Result<T>(started.take_error()));
}

}  // namespace detail

// A call that has not begun. Await it once. `Start` begins it, and takes the callback.
template <class T, class Start>
class [[nodiscard]] Awaitable {
 public:
  // Internal: not for programs.
  explicit Awaitable(Start start) : start_(std::move(start)) {}
  Awaitable(Awaitable&&) noexcept = default;
  ~Awaitable() {
    if (waiter_ != nullptr) waiter_->withdraw();
  }

  bool await_ready() const noexcept { return false; }
  // If clang before version 17 inlines this, it may put the locals into the frame of the coroutine,
  // which another thread may destroy as soon as the mutex is free.
  [[gnu::noinline]] bool await_suspend(std::coroutine_handle<> coroutine) {
    const auto waiter = waiter_ = std::make_shared<Waiter>();
    const std::lock_guard lock(waiter->mutex);
    detail::begin<T>(start_, waiter);
    waiter->coroutine = coroutine;
    return !waiter->result.has_value();
  }
  Result<T> await_resume() { return std::move(*waiter_->result); }

  // Internal: not for programs. pipit/asio.h passes it to detail::begin().
  Start take_start() && { return std::move(start_); }

 private:
  struct Waiter final : detail::Outcome<T> {
    void deliver(Result<T> given) override {
      this->seal();
      std::unique_lock lock(this->mutex);
      result.emplace(std::move(given));
      const auto suspended = coroutine;
      lock.unlock();
      if (suspended) suspended.resume();
    }
    std::coroutine_handle<> coroutine;  // null while the call begins
    std::optional<Result<T>> result;
  };

  Start start_;
  std::shared_ptr<Waiter> waiter_;
};

namespace detail {

template <class T, class Start>
Awaitable<T, Start> awaitable(Start start) {
  return Awaitable<T, Start>(std::move(start));
}

template <class T>
T value_of(const Result<T>&);
// The T of the Result<T> that the waiting form of a call returns.
template <class Call, class Self, class... A>
using ValueOf = decltype(value_of(Call::with(std::declval<Self&>(), std::declval<A>()...)));

// Calls the form with a callback. A last argument that has a default may be left out.
template <class Call, class Self, class Done, class... A>
auto call_back(int, Self& self, const Done& done, A&&... a)
    -> decltype(Call::with(self, std::forward<A>(a)..., done)) {
  return Call::with(self, std::forward<A>(a)..., done);
}
template <class Call, class Self, class Done, class... A>
auto call_back(long, Self& self, const Done& done, A&&... a)
    -> decltype(Call::with_default(self, done, std::forward<A>(a)...)) {
  return Call::with_default(self, done, std::forward<A>(a)...);
}

template <class Call, class Self, class... A>
concept HasBothForms = requires(Self& self, Completion<ValueOf<Call, Self, A...>> done) {
  call_back<Call>(0, self, done, std::declval<A>()...);
};

// Runs `step` on the client's home thread as part of the current call, unless that is cancelled.
PIPIT_API Result<void> run_at_home(const JetStream& js, const char* where,
                                   std::function<void(const Result<void>&)> step) noexcept;

inline void give_back(const JetStream& js, const Message& message) { (void)js.give_back(*message); }
inline void give_back(const JetStream& js, const std::vector<Message>& messages) {
  for (const Message& message : messages) give_back(js, message);
}

template <class Call, class Self, class... A>
auto adapt(Self&& self, A&&... a) {
  using T = ValueOf<Call, Self, A...>;
  return awaitable<T>([all =
                           std::tuple<Self, A...>(std::forward<Self>(self), std::forward<A>(a)...)](
                          const Completion<T>& done) mutable {
    using Object = std::remove_cvref_t<Self>;
    if constexpr (std::is_same_v<Object, JetStream> &&
                  (std::is_same_v<T, Message> || std::is_same_v<T, std::vector<Message>>))
      done.outcome->undo = [js = std::get<0>(all)](Result<T>& got) { give_back(js, *got); };
    // A Server may run callbacks of the program inside its calls.
    const Cancellation::Scope scope(std::is_same_v<Object, Server> ? nullptr : done.outcome.get());
    return std::apply(
        [&](auto&& object, auto&&... rest) {
          return call_back<Call>(0, object, done, std::forward<decltype(rest)>(rest)...);
        },
        std::move(all));
  });
}

inline JetStream::OnEnd ending(std::shared_ptr<FeedQueue> queue, JetStream::OnEnd then) {
  return [queue = std::move(queue), then = std::move(then)](const Error& why) {
    if (then) then(why);
    queue->end(why);
  };
}

// `stream`: for a Feed of messages, which `store` reads from it.
template <class T, class Store, class Settings>
auto watch_feed(Store store, Settings options, std::string stream = {}) {
  return awaitable<Feed<T>>(
      [store = std::move(store), options = std::move(options),
       stream = std::move(stream)](const Completion<Feed<T>>& done) mutable -> Result<void> {
        const auto queue = std::make_shared<FeedQueue>(FeedLimits());
        options.on_end = ending(queue, std::move(options.on_end));
        const auto begun = [queue, done](Result<Subscription> watch) {
          done(watch.ok() ? Result<Feed<T>>(Feed<T>(queue, std::move(watch).value()))
                          : watch.take_error());
        };
        const Cancellation::Scope scope(done.outcome.get());
        if constexpr (std::is_same_v<T, Message>) {
          const auto push = [queue](const MessageView& message) {
            queue->push(std::make_shared<Message>(message.retain()), 0);
          };
          return store.read_ordered(stream, std::move(options), push, begun);
        } else {
          (void)stream;
          const auto push = [queue](const T& entry) { queue->push(std::make_shared<T>(entry), 0); };
          return store.watch(std::move(options), push, begun);
        }
      });
}

}  // namespace detail

// These names are common. In a namespace of their own, argument-dependent lookup does not prefer them
// to the functions of a program.
namespace awaitables {}
using namespace awaitables;
namespace awaitables {

// Defines name(self, arguments...) for those arguments with which `function` has both forms.
// clang-format off
// NOLINTBEGIN(bugprone-macro-parentheses)
#define PIPIT_RETURNS(...) -> decltype(__VA_ARGS__) { return __VA_ARGS__; }
#define PIPIT_ADAPT(name, function, ...)                                                        \
  namespace forms {                                                                             \
  struct name##_call {                                                                          \
    template <class Self, class... A>                                                           \
    static auto with(Self& self, A&&... a)                                                      \
        PIPIT_RETURNS(function(__VA_ARGS__ std::forward<A>(a)...))                              \
    template <class Self, class Done, class... A>                                               \
    static auto with_default(Self& self, const Done& done, A&&... a)                            \
        PIPIT_RETURNS(function(__VA_ARGS__ std::forward<A>(a)..., {}, done))                    \
  };                                                                                            \
  }                                                                                             \
  template <class Self, class... A>                                                             \
    requires detail::HasBothForms<forms::name##_call, Self, A...>                               \
  auto name(Self&& self, A&&... a) {                                                            \
    return detail::adapt<forms::name##_call>(std::forward<Self>(self), std::forward<A>(a)...);  \
  }
// NOLINTEND(bugprone-macro-parentheses)
// clang-format on
#define PIPIT_METHOD(name) PIPIT_ADAPT(name, self.name, )
#define PIPIT_STATIC(name, function) PIPIT_ADAPT(name, function, self, )
PIPIT_AWAITABLE_CALLS(PIPIT_METHOD, PIPIT_STATIC)
#undef PIPIT_STATIC
#undef PIPIT_METHOD
#undef PIPIT_ADAPT
#undef PIPIT_RETURNS

// Awaits the next message of a feed. The feed continues after Errc::timeout and
// Errc::slow_consumer; any other error ends it.
template <class T>
auto next(Feed<T>& feed, std::chrono::milliseconds timeout = std::chrono::milliseconds::max()) {
  return detail::awaitable<T>([queue = feed.queue(), timeout](const detail::Completion<T>& done) {
    if (queue == nullptr) return Result<void>(Error{Errc::closed, 0, "next", "the feed is empty"});
    done.outcome->undo = [queue](Result<T>& got) {
      queue->put_back(std::make_shared<T>(std::move(*got)));
    };
    const auto take = [done](Result<FeedQueue::Item> item) {
      done.outcome->accept(item.ok() ? Result<T>(std::move(*static_cast<T*>(item.value().get())))
                                     : item.take_error());
    };
    return queue->next(timeout, {{done.outcome, &done.outcome->settled}, take});
  });
}

// Begins a watch, and returns its Feed. `on_current` of the options is called when the existing
// entries are in the feed, which may be before next() has returned the last of them.
template <std::same_as<KeyValue> Store>
auto watch(const Store& bucket, WatchOptions options = {}) {
  return detail::watch_feed<KeyValueEntry>(bucket, std::move(options));
}
template <std::same_as<ObjectStore> Store>
auto watch(const Store& store, ObjectWatchOptions options = {}) {
  return detail::watch_feed<ObjectInfo>(store, std::move(options));
}

// JetStream::read_ordered() as a Feed.
template <std::same_as<JetStream> Streams>
auto read_ordered(const Streams& js, std::string_view stream, ReadOptions options = {}) {
  return detail::watch_feed<Message>(js, std::move(options), std::string(stream));
}

// JetStream::consume() as a Feed. Its errors, such as a missing consumer, come from next(). Closing the
// feed returns the unread messages to the consumer. The feed takes up to `max_messages` ahead; next() and
// fetch() of JetStream ask only for the messages that they return.
template <std::same_as<JetStream> Streams>
auto consume(Streams js, std::string_view stream, std::string_view consumer,
             ConsumeOptions options = {}) {
  return detail::awaitable<Feed<Message>>([js, stream = std::string(stream),
                                           consumer = std::string(consumer),
                                           options = std::move(options)](
                                              const detail::Completion<Feed<Message>>& done) {
    // Runs on the home thread, so that no message arrives before the feed can pause its
    // subscription.
    return detail::run_at_home(
        js, "JetStream::consume",
        [js = js, stream, consumer, options = options, done](const Result<void>& posted) mutable {
          if (!posted.ok()) return done(posted.error());
          const auto queue =
              std::make_shared<FeedQueue>(FeedLimits(), [js](const FeedQueue::Item& unread) {
                detail::give_back(js, *static_cast<const Message*>(unread.get()));
              });
          options.on_end = detail::ending(queue, std::move(options.on_end));
          auto begun =
              js.consume(stream, consumer, std::move(options), [queue](const MessageView& message) {
                queue->push(std::make_shared<Message>(message.retain()), 0);
              });
          done(begun.ok() ? Result<Feed<Message>>(Feed<Message>(queue, *std::move(begun)))
                          : begun.take_error());
        });
  });
}

// The calls of Server whose callbacks get no Result.
inline auto stop(Server& server) {
  return detail::awaitable<void>([&server](const auto& done) { server.stop(done); });
}
inline auto lame_duck(Server& server) {
  return detail::awaitable<void>([&server](const auto& done) { server.lame_duck(done); });
}
inline auto connections(Server& server) {
  return detail::awaitable<std::vector<ConnectionInfo>>(
      [&server](const auto& done) { server.connections(done); });
}
inline auto leafnodes(Server& server) {
  return detail::awaitable<std::vector<LeafnodeInfo>>(
      [&server](const auto& done) { server.leafnodes(done); });
}

// The connect() of pipit/connect.h. The coroutine resumes on the new client's home thread.
inline auto connect_to(std::string_view urls, ConnectOptions options = {}) {
  return detail::awaitable<std::unique_ptr<Client>>(
      [own = std::string(urls), options = std::move(options)](const auto& done) {
        const Cancellation::Scope scope(done.outcome.get());
        return over_socket::connect(own, options, done);
      });
}

}  // namespace awaitables
}  // namespace pipit
