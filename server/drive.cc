#include "server/drive.h"

#include <algorithm>
#include <string>
#include <system_error>

#include "server/client/thread_exit.h"
#include "server/threads/callback_scope.h"
#include "transport/platform/thread.h"

namespace pipit {
namespace {

// One reactor, turned by a thread of the host's: the one that created the server.
class HostThread : public Drive {
 public:
  explicit HostThread(ReactorLoops& loops) : Drive(loops) {
    loops_[0]->answer_at_once();
    loops_[0]->settle();
  }
  Result<void> may_start() const override {
    if (loops_[0]->here()) return {};
    return Error{Errc::invalid_argument, 0, "Server::start",
                 "start() must be called on the thread that called create()"};
  }
  Result<void> start() override { return {}; }
};

// A guest on the host's loop. Nobody can wait here for what only the host's own turns bring about.
class HostLoop final : public HostThread {
 public:
  using HostThread::HostThread;

  void end(ReactorLoop& loop, std::function<void()> gone) override {
    loop.loop().close(std::move(gone));
  }
  void wait() override {}
};

// Turned by poll().
class CallerDriven final : public HostThread {
 public:
  using HostThread::HostThread;

  void end(ReactorLoop& loop, std::function<void()> gone) override {
    loop.loop().stop();
    gone();
  }
  void wait() override {
    if (!loops_[0]->here() || in_callback()) return;
    polling_ = true;
    loops_[0]->run();
    polling_ = false;
    loops_[0]->loop().wake();  // a host that waits for fd() learns of the end by its next poll()
  }

  int fd() const override {
    loops_[0]->expect_waits();
    return loops_[0]->loop().backend_fd();
  }
  // Elsewhere: at once, and poll() says what is wrong.
  std::chrono::milliseconds timeout() const override {
    return std::chrono::milliseconds(loops_[0]->here() ? loops_[0]->timeout_ms() : 0);
  }
  Result<void> poll() override {
    if (!loops_[0]->here())
      return Error{Errc::invalid_argument, 0, "Server::poll",
                   "poll() must be called on the thread that called create()"};
    if (in_callback())
      return Error{Errc::invalid_argument, 0, "Server::poll", "poll() was called in a callback"};
    polling_ = true;
    on_thread_exit([this] { loops_[0]->poll(); }, park_thread);  // Server::poll() is noexcept
    polling_ = false;
    if (loops_[0]->ended()) return Error{Errc::closed, 0, "Server::poll", "the server has stopped"};
    return {};
  }

 private:
  // Of the reactor: inside poll(), or inside a call of a Client or connect().
  bool in_callback() const { return polling_ || loops_[0]->reactor().in_callback(); }

  bool polling_ = false;  // the driving thread's
};

}  // namespace

std::unique_ptr<Drive> Drive::make(const Options& options, ReactorLoops& loops) {
  if (options.loop != nullptr) return std::make_unique<HostLoop>(loops);
  if (options.reactors == 0) return std::make_unique<CallerDriven>(loops);
  return std::make_unique<ThreadedDrive>(loops);
}

Result<void> Drive::poll() {
  return Error{Errc::invalid_argument, 0, "Server::poll",
               "this server does not use poll(); that mode requires Options::reactors = 0"};
}

void Drive::run_on_threads(Chore chore) {
  for (const auto& loop : loops_) loop->reactor().mailbox().post(chore);
}

Result<void> ThreadedDrive::start() {
  const std::lock_guard lock(mutex_);
  return start_threads();
}

Result<void> ThreadedDrive::start_threads() {
  for (auto& loop : loops_) {
    try {
      threads_.emplace_back([&reactor = *loop] {
        net::name_thread(("reactor-" + std::to_string(reactor.reactor().index())).c_str());
        reactor.run();
      });
    } catch (const std::system_error& error) {
      return Error{Errc::io, error.code().value(), "Server::start", "cannot start a thread"};
    }
    ++started_;
  }
  return {};
}

void ThreadedDrive::end(ReactorLoop& loop, std::function<void()> gone) {
  loop.loop().stop();
  gone();
}

bool ThreadedDrive::on_own_thread() const {
  return std::any_of(loops_.begin(), loops_.end(), [](const auto& loop) { return loop->here(); });
}

void ThreadedDrive::wait() {
  if (on_own_thread()) return;
  const std::lock_guard lock(mutex_);
  for (std::thread& thread : threads_)
    if (thread.joinable()) thread.join();
  // Reactors without a thread end here. Afterwards the server can be destroyed at once.
  for (size_t i = started_; i < loops_.size(); ++i) {
    loops_[i]->run();
    loops_[i]->leave();
  }
}

// Callbacks of two servers may stop each other.
void ThreadedDrive::wait_in_stop() {
  if (!CallbackScope::here()) wait();
}

}  // namespace pipit
