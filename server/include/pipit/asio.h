// pipit/asio.h -- Pipit in a program that uses Asio. The library itself does not need Asio.
//
//   auto server = pipit::serve(io, options);  // runs on this io_context
//   auto reply = co_await pipit::async_request(client, "time", "", 1s, asio::use_awaitable);
//
// Each call of pipit/await.h has a form async_<name>() with a completion token as its last argument,
// and the signature void(Result<T>). These forms work in every run mode. pipit/await.h describes their
// arguments and errors. Define PIPIT_BOOST_ASIO to use Boost.Asio.
//
// Arguments.    An operation owns copies of its arguments, so it may be deferred. It refers only to a
//               Client, Server, Subscription or Service, which has to live until the operation begins.
// Threads.      A handler is posted to its associated executor, so a coroutine stays on its own. A
//               handler without one runs where pipit/await.h would resume a coroutine, perhaps inside
//               the call, and must not block or throw. Such handlers never run inside each other.
// Cancellation. Terminal cancellation stops an operation, as pipit/await.h describes. It ends with
//               Errc::closed and Error::cancelled, unless it had its result already. next() and fetch()
//               take every type of cancellation, and lose no message until their handler runs. emit()
//               waits for a Source, Sink or draining callback that is running.
// Lifetime.     Destroying an io_context cancels the operations whose handlers belong to it, destroys
//               those handlers, and stops the servers of serve(). An any_completion_handler hides its
//               context, unless it has the plain executor of an io_context or thread_pool, or a strand of
//               one. With another executor, use serve() or stop the server before the context ends.
#pragma once
#include <pipit/await.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <tuple>
#include <type_traits>
#include <unordered_set>
#include <utility>
#include <vector>

#ifdef PIPIT_BOOST_ASIO
#include <boost/asio.hpp>
#else
// Older versions of Asio do not notice that clang has the coroutines of C++20.
#if defined(__clang__) && !defined(ASIO_DETAIL_CONFIG_HPP) && !defined(ASIO_HAS_CO_AWAIT) && \
    !defined(ASIO_HAS_STD_COROUTINE) && !defined(ASIO_DISABLE_CO_AWAIT)
#define ASIO_HAS_CO_AWAIT 1
#define ASIO_HAS_STD_COROUTINE 1
#endif
#include <asio.hpp>
#endif

namespace pipit {
// Internal: not for programs.
namespace detail {

#ifdef PIPIT_BOOST_ASIO
namespace asio = ::boost::asio;
#else
namespace asio = ::asio;
#endif

// Calls `handler` now or, if this thread is inside another one, after that. Otherwise a handler that
// asks for the next message of a feed would take stack for each message that is waiting.
inline void call_unnested(Callback<void()> handler) noexcept {
  thread_local std::deque<std::function<void()>>* running = nullptr;
  if (running != nullptr) return running->push_back(std::move(handler));
  std::deque<std::function<void()>> due;
  running = &due;
  for (due.push_back(std::move(handler)); !due.empty(); due.pop_front()) due.front()();
  running = nullptr;
}

// Work that must end before its execution context is destroyed.
struct AsioTask {
  virtual ~AsioTask() = default;
  virtual void abandon() = 0;
};

// The operations and servers of one execution context. Any thread.
class AsioService final : public asio::execution_context::service {
 public:
  static inline asio::execution_context::id id;
  explicit AsioService(asio::execution_context& context) : service(context) {}

  // False: the context is being destroyed.
  bool add_operation(std::shared_ptr<AsioTask> operation) {
    const std::lock_guard lock(mutex_);
    return !is_shut_ && operations_.insert(std::move(operation)).second;
  }
  void remove_operation(const std::shared_ptr<AsioTask>& operation) {
    const std::lock_guard lock(mutex_);
    operations_.erase(operation);
  }
  void add_server(std::weak_ptr<AsioTask> server) {
    const std::lock_guard lock(mutex_);
    std::erase_if(servers_, [](const auto& each) { return each.expired(); });
    servers_.push_back(std::move(server));
  }

  std::atomic<size_t> posted{0};  // handlers that wait in the queue of their executor

 private:
  // Operations first, so that a server that stops does not complete them.
  void shutdown() override {
    std::unique_lock lock(mutex_);
    is_shut_ = true;
    const auto operations = std::exchange(operations_, {});
    const auto servers = std::exchange(servers_, {});
    lock.unlock();
    for (const auto& operation : operations) operation->abandon();
    for (const auto& weak : servers)
      if (const auto server = weak.lock()) server->abandon();
  }

  std::mutex mutex_;  // guards the members below
  std::unordered_set<std::shared_ptr<AsioTask>> operations_;
  std::vector<std::weak_ptr<AsioTask>> servers_;
  bool is_shut_ = false;
};

template <class Executor>
concept HasContext = asio::can_query<const Executor&, asio::execution::context_t>::value;

// The executor of an any_completion_handler cannot post or return its context, but the executor
// that it wraps can.
template <class Executor>
concept IsErased =
    !HasContext<Executor> && asio::execution::is_executor<Executor>::value &&
    requires(const Executor& executor) { executor.template target<asio::system_executor>(); };

template <class... Known, class Executor>
asio::any_io_executor first_target(const Executor& erased) {
  asio::any_io_executor found;
  const auto take = [&](const auto* target) {
    if (target != nullptr) found = *target;
  };
  (take(erased.template target<Known>()), ...);
  return found;
}

// Empty if the type is not known.
template <IsErased Executor>
asio::any_io_executor unerased(const Executor& erased) {
  using Io = asio::io_context::executor_type;
  using Pool = asio::thread_pool::executor_type;
  using Tracked =
      typename asio::prefer_result<Io, asio::execution::outstanding_work_t::tracked_t>::type;
  return first_target<asio::any_io_executor, Io, Tracked, Pool, asio::strand<asio::any_io_executor>,
                      asio::strand<Io>, asio::strand<Pool>>(erased);
}

// Null: the executor has no context that a program destroys.
template <class Executor>
AsioService* service_of([[maybe_unused]] const Executor& executor) {
  asio::execution_context* context = nullptr;
  if constexpr (IsErased<Executor>) {
    if (const asio::any_io_executor known = unerased(executor)) return service_of(known);
  } else if constexpr (HasContext<Executor>) {
    if constexpr (!std::is_same_v<Executor, asio::system_executor>)
      context = &asio::query(executor, asio::execution::context);
  } else if constexpr (asio::is_executor<Executor>::value) {
    context = &executor.context();
  }
  return context == nullptr ? nullptr : &asio::use_service<AsioService>(*context);
}

// Whether this is the placeholder for a handler without an executor.
template <class Executor>
bool is_system([[maybe_unused]] const Executor& executor) {
  if constexpr (IsErased<Executor>)
    return executor.template target<asio::system_executor>() != nullptr;
  else
    return std::is_same_v<Executor, asio::system_executor>;
}

// execute() runs a function inline on the executor's own threads, so there another thread has to
// submit it. Other cases avoid that detour, because the context may be destroyed before the other
// thread runs.
template <class Executor, class Function>
void post_by_execute(const Executor& executor, Function function) {
  const auto caller = std::make_shared<std::atomic<std::thread::id>>(std::this_thread::get_id());
  executor.execute([executor, function, caller] {
    if (caller->load() != std::this_thread::get_id()) return function();
    asio::post(asio::system_executor(), [executor, function] { executor.execute(function); });
  });
  caller->store(std::thread::id());
}

// Never runs `function` inside this call.
template <class Executor, class Function>
void post_to(const Executor& executor, Function function) {
  if constexpr (!IsErased<Executor>)
    asio::post(executor, std::move(function));
  else if (const asio::any_io_executor known = unerased(executor))
    asio::post(known, std::move(function));
  else
    post_by_execute(executor, std::move(function));
}

// One operation. The service owns it until its handler is called or destroyed.
template <class T, class Handler>
class AsioOutcome final : public Outcome<T>, public AsioTask {
 public:
  explicit AsioOutcome(Handler handler) {
    waiting_.emplace(asio::get_associated_executor(handler), std::move(handler));
    service_ = service_of(waiting_->executor);
  }

  template <class Start>
  void begin(Start& start) {
    if (service_ != nullptr && !service_->add_operation(self())) return;
    auto slot = asio::get_associated_cancellation_slot(waiting_->handler);
    if (slot.is_connected())
      slot.assign([weak = std::weak_ptr(self())](asio::cancellation_type type) {
        if (const auto open = weak.lock()) open->on_signal(type);
      });
    const std::lock_guard lock(this->mutex);
    detail::begin<T>(start, self());
  }

  void deliver(Result<T> result) override {
    std::unique_lock lock(this->mutex);
    if (!waiting_) {
      lock.unlock();
      return this->discard(result);
    }
    result_.emplace(std::move(result));
    const auto call = [own = self()] { own->complete(); };
    if (is_system(waiting_->executor)) {
      lock.unlock();
      return call_unnested(call);
    }
    if (service_ != nullptr) ++service_->posted;
    post_to(waiting_->executor, call);  // with the lock, which abandon() waits for
  }

  void abandon() override {
    this->withdraw();
    auto [waiting, result] = take();
    if (result) this->discard(*result);
  }

 private:
  using Executor = asio::associated_executor_t<Handler>;
  struct Waiting {
    Waiting(const Executor& own, Handler&& given)
        : executor(own), work(own), handler(std::move(given)) {}
    Executor executor;
    asio::executor_work_guard<Executor> work;  // keeps io_context::run() from returning
    Handler handler;
  };

  std::shared_ptr<AsioOutcome> self() {
    return std::static_pointer_cast<AsioOutcome>(this->shared_from_this());
  }

  void on_signal(asio::cancellation_type type) {
    using Type = asio::cancellation_type;
    const Type supported = this->undo ? Type::all : Type::terminal;
    if ((type & supported) != Type::none && this->cancel())
      this->finish(Cancellation::error("await"));
  }

  std::pair<std::optional<Waiting>, std::optional<Result<T>>> take() {
    const std::lock_guard lock(this->mutex);
    std::pair taken(std::move(waiting_), std::move(result_));
    waiting_.reset();
    result_.reset();
    return taken;
  }

  void complete() {
    auto [waiting, result] = take();
    if (!waiting) return;
    if (service_ != nullptr) {
      --service_->posted;
      service_->remove_operation(self());
    }
    if (!this->seal()) {
      this->discard(*result);
      result.emplace(Cancellation::error("await"));
    }
    std::move(waiting->handler)(std::move(*result));
  }

  AsioService* service_;
  // The mutex guards these members once the call has begun.
  std::optional<Waiting> waiting_;
  std::optional<Result<T>> result_;
};

template <class T, class Start, class Token>
auto initiate(Awaitable<T, Start> call, Token&& token) {
  const auto begin = [](auto handler, Start start) {
    std::make_shared<AsioOutcome<T, decltype(handler)>>(std::move(handler))->begin(start);
  };
  return asio::async_initiate<Token, void(Result<T>)>(begin, token, std::move(call).take_start());
}

// Owns a message, so that a deferred operation can still view it.
struct OwnedView {
  operator const MessageView&() const { return **message; }  // NOLINT: implicit
  std::shared_ptr<const Message> message;
};

// Makes the operation's own copy of an argument. Objects that cannot be copied are forwarded.
template <class A>
decltype(auto) owned(A&& argument) {
  using Plain = std::decay_t<A>;
  if constexpr (std::is_convertible_v<A, std::string_view> && !std::is_null_pointer_v<Plain> &&
                !std::is_same_v<Plain, std::string>)
    return std::string(std::string_view(argument));
  else if constexpr (std::is_same_v<Plain, MessageView>)
    return OwnedView{std::make_shared<const Message>(argument.retain())};
  else if constexpr (std::is_copy_constructible_v<Plain>)
    return Plain(std::forward<A>(argument));
  else
    return std::forward<A>(argument);
}

// Passes all arguments but the last to `make`; the last one is the token.
template <class Make, class Arguments, size_t... I>
auto initiate_last(Make make, Arguments all, std::index_sequence<I...>) {
  return initiate(make(detail::owned(std::get<I>(std::move(all)))...),
                  std::get<sizeof...(I)>(std::move(all)));
}

}  // namespace detail

#define PIPIT_METHOD(name)                                                          \
  template <class... A>                                                             \
  auto async_##name(A&&... a) {                                                     \
    return detail::initiate_last(                                                   \
        [](auto&&... b) { return ::pipit::name(std::forward<decltype(b)>(b)...); }, \
        std::forward_as_tuple(std::forward<A>(a)...),                               \
        std::make_index_sequence<sizeof...(A) - 1>());                              \
  }
#define PIPIT_STATIC(name, function) PIPIT_METHOD(name)
PIPIT_AWAITABLE_CALLS(PIPIT_METHOD, PIPIT_STATIC)
PIPIT_METHOD(consume)
PIPIT_METHOD(stop)
PIPIT_METHOD(lame_duck)
PIPIT_METHOD(connections)
PIPIT_METHOD(leafnodes)
PIPIT_METHOD(connect_to)
#undef PIPIT_STATIC
#undef PIPIT_METHOD

#if defined(ASIO_HAS_POSIX_STREAM_DESCRIPTOR) || defined(BOOST_ASIO_HAS_POSIX_STREAM_DESCRIPTOR)

namespace detail {

// Calls Server::poll() when fd() is readable or timeout() has passed.
class AsioRunner final : public AsioTask, public std::enable_shared_from_this<AsioRunner> {
 public:
  AsioRunner(asio::io_context& io, std::unique_ptr<Server> server, int fd)
      : server_(std::move(server)), service_(*service_of(io.get_executor())) {
    readable_.emplace(io, fd);
    timer_.emplace(io);
  }

  Server* server() const { return server_.get(); }
  void start() {
    service_.add_server(weak_from_this());
    wait();
  }
  void abandon() override {
    readable_.reset();
    timer_.reset();
    server_->stop();
  }

 private:
  // More handlers than one poll() produces, but few enough that a chain of handlers cannot starve
  // the server.
  static constexpr int kMostYields = 4096;

  // Handlers keep the server alive only while they poll.
  void wait() {
    const auto weak = weak_from_this();
    if (!std::exchange(waits_for_fd_, true))
      readable_->async_wait(asio::posix::descriptor_base::wait_read, [weak](const auto& cancelled) {
        const auto self = weak.lock();
        if (self == nullptr || cancelled) return;
        self->waits_for_fd_ = false;
        self->poll();
      });
    const std::chrono::milliseconds timeout = server_->timeout();
    if (timeout.count() < 0) return;
    timer_->expires_after(timeout);
    timer_->async_wait([weak](const auto& cancelled) {
      if (const auto self = weak.lock(); self != nullptr && !cancelled) self->poll();
    });
  }

  // Posted handlers run first: a reader takes one message per handler, while one poll() can deliver
  // a thousand.
  void poll() {
    if (is_yielding_) return;
    if (service_.posted > 0 && ++yields_ < kMostYields) return yield();
    yields_ = 0;
    const Result<void> polled = server_->poll();
    if (polled.ok()) return wait();
    readable_->cancel();
    timer_->cancel();
    if (polled.error().code != Errc::closed) throw std::logic_error(polled.error().text);
  }

  void yield() {
    is_yielding_ = true;
    asio::post(timer_->get_executor(), [weak = weak_from_this()] {
      const auto self = weak.lock();
      if (self == nullptr) return;
      self->is_yielding_ = false;
      self->poll();
    });
  }

  const std::unique_ptr<Server> server_;
  AsioService& service_;
  // Both are empty once the io_context is destroyed.
  std::optional<asio::posix::stream_descriptor> readable_;  // a duplicate of Server::fd()
  std::optional<asio::steady_timer> timer_;
  int yields_ = 0;
  bool waits_for_fd_ = false, is_yielding_ = false;
};

inline Options without_threads(Options options) {
  options.reactors = 0;
  options.loop = nullptr;
  return options;
}

inline Result<std::shared_ptr<Server>> start_on(asio::io_context& io,
                                                Result<std::unique_ptr<Server>> server) {
  if (!server.ok()) return server.take_error();
  PIPIT_TRY(server->start());
  const int fd = ::fcntl(server->fd(), F_DUPFD_CLOEXEC, 0);
  if (fd < 0)
    return Error{Errc::io, errno, "serve", "cannot duplicate the descriptor of the server"};
  const auto runner = std::make_shared<AsioRunner>(io, std::move(server).value(), fd);
  runner->start();
  return std::shared_ptr<Server>(runner, runner->server());
}

}  // namespace detail

// Creates and starts a server that runs in handlers of `io`; `reactors` and `loop` of the options are
// ignored. `io` has work until the server has stopped or the last pointer is gone. Only the calling
// thread may run `io`; on another one run() throws std::logic_error. For an io_context with several
// threads, use Server::create().
inline Result<std::shared_ptr<Server>> serve(detail::asio::io_context& io, Options options) {
  return detail::start_on(io, Server::create(detail::without_threads(std::move(options))));
}
// Does the same with Server::create_with().
inline Result<std::shared_ptr<Server>> serve(detail::asio::io_context& io, Options options,
                                             const PartList& parts) {
  return detail::start_on(io,
                          Server::create_with(detail::without_threads(std::move(options)), parts));
}

#endif

}  // namespace pipit
