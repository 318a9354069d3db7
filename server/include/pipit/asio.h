// pipit/asio.h -- Pipit in a program that uses Asio. The library itself does not need Asio.
//
//   auto server = pipit::serve(io, options);  // runs on this io_context
//   auto reply = co_await pipit::async_request(client, "time", "", 1s, asio::use_awaitable);
//
// Each call of pipit/await.h has a form async_<name>() with a completion token as its last argument,
// and the signature void(Result<T>). These forms work in every run mode. pipit/await.h describes their
// arguments and errors. Define PIPIT_BOOST_ASIO to use Boost.Asio.
//
// Threads.      A handler is posted to its associated executor, so a coroutine stays on its own. A
//               handler without one runs where pipit/await.h would resume a coroutine, perhaps inside
//               the call, and must not block or throw. Such handlers never run inside each other.
// Cancellation. Terminal cancellation ends the wait with Errc::closed. The call itself goes on, as if
//               its coroutine had been destroyed.
// Lifetime.     Destroy the server before the io_context.
#pragma once
#include <pipit/await.h>

#include <cerrno>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <tuple>
#include <type_traits>
#include <utility>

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

template <class T, class Handler>
class AsioOutcome final : public Outcome<T> {
 public:
  explicit AsioOutcome(Handler handler)
      : work_(asio::prefer(asio::get_associated_executor(handler),
                           asio::execution::outstanding_work.tracked)),
        handler_(std::move(handler)) {}

  void deliver(Result<T> result) override {
    { const std::lock_guard has_begun(this->mutex); }
    auto call = [handler = std::move(handler_), given = std::move(result)]() mutable {
      std::move(handler)(std::move(given));
    };
    if constexpr (std::is_same_v<Executor, asio::system_executor>)
      call_unnested(std::move(call));
    else
      asio::post(*work_, std::move(call));
    work_.reset();
  }

 private:
  using Executor = asio::associated_executor_t<Handler>;
  // Keeps io_context::run() from returning.
  std::optional<std::decay_t<decltype(asio::prefer(std::declval<Executor>(),
                                                   asio::execution::outstanding_work.tracked))>>
      work_;
  Handler handler_;
};

template <class T, class Start, class Token>
auto initiate(Awaitable<T, Start> call, Token&& token) {
  const auto begin = [](auto handler, Awaitable<T, Start> own) {
    auto slot = asio::get_associated_cancellation_slot(handler);
    const auto outcome = std::make_shared<AsioOutcome<T, decltype(handler)>>(std::move(handler));
    if (slot.is_connected())
      slot.assign([weak = std::weak_ptr<Outcome<T>>(outcome)](asio::cancellation_type type) {
        const auto open = weak.lock();
        if (open != nullptr &&
            (type & asio::cancellation_type::terminal) != asio::cancellation_type::none)
          open->finish(Error{Errc::closed, 0, "await", "the wait was cancelled"});
      });
    const std::lock_guard lock(outcome->mutex);
    own.begin(outcome);
  };
  return asio::async_initiate<Token, void(Result<T>)>(begin, token, std::move(call));
}

// Passes all arguments but the last to `make`; the last one is the token.
template <class Make, class Arguments, size_t... I>
auto initiate_last(Make make, Arguments all, std::index_sequence<I...>) {
  return initiate(make(std::get<I>(std::move(all))...), std::get<sizeof...(I)>(std::move(all)));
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
struct AsioRunner : std::enable_shared_from_this<AsioRunner> {
  AsioRunner(asio::io_context& io, std::unique_ptr<Server> own, int fd)
      : server(std::move(own)), readable(io, fd), timer(io) {}

  // A handler that keeps the server alive only while it polls.
  auto on_event(bool of_fd) {
    return [weak = weak_from_this(), of_fd](const auto& cancelled) {
      if (const auto self = weak.lock(); self != nullptr && !cancelled) self->poll(of_fd);
    };
  }
  void poll(bool of_fd) {
    const Result<void> polled = server->poll();
    if (polled.ok()) return wait(of_fd);
    readable.cancel();
    timer.cancel();
    if (polled.error().code != Errc::closed) throw std::logic_error(polled.error().text);
  }
  void wait(bool for_fd) {
    if (for_fd) readable.async_wait(asio::posix::descriptor_base::wait_read, on_event(true));
    const std::chrono::milliseconds timeout = server->timeout();
    if (timeout.count() < 0) return;
    timer.expires_after(timeout);
    timer.async_wait(on_event(false));
  }

  std::unique_ptr<Server> server;
  asio::posix::stream_descriptor readable;  // a duplicate of Server::fd()
  asio::steady_timer timer;
};

}  // namespace detail

// Creates and starts a server that runs in handlers of `io`; `reactors` and `loop` of the options are
// ignored. `io` has work until the server has stopped or the last pointer is gone. Only the calling
// thread may run `io`; on another one run() throws std::logic_error. For an io_context with several
// threads, use Server::create().
inline Result<std::shared_ptr<Server>> serve(detail::asio::io_context& io, Options options) {
  options.reactors = 0;
  options.loop = nullptr;
  auto server = Server::create(std::move(options));
  if (!server.ok()) return server.take_error();
  PIPIT_TRY(server.value()->start());
  const int fd = ::fcntl(server.value()->fd(), F_DUPFD_CLOEXEC, 0);
  if (fd < 0)
    return Error{Errc::io, errno, "serve", "cannot duplicate the descriptor of the server"};
  const auto runner = std::make_shared<detail::AsioRunner>(io, std::move(server).value(), fd);
  runner->wait(true);
  return std::shared_ptr<Server>(runner, runner->server.get());
}

#endif

}  // namespace pipit
