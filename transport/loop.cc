#include "transport/loop.h"

#include <atomic>
#include <utility>

#include "transport/platform/error.h"
#include "transport/platform/process.h"
#include "transport/platform/wake.h"

namespace pipit::net {
namespace {

template <class Handle>
uv_handle_t* as_handle(Handle* handle) {
  return reinterpret_cast<uv_handle_t*>(handle);
}

// 0 while a changed watch has not reached the kernel, which takes a turn's poll.
int backend_timeout(const uv_loop_t* loop) {
#if UV_VERSION_HEX < 0x012c00  // libuv looks at that itself from 1.44 on
  if (loop->watcher_queue[0] != &loop->watcher_queue) return 0;
#endif
  return uv_backend_timeout(loop);
}

}  // namespace

// What libuv holds on to. It goes with the close callback, which may come long after the owner
// died.
struct PollHandle::Block {
  uv_poll_t poll;
  Callback callback;
  void* context;
  int events;

  static void on_poll(uv_poll_t* handle, int status, int events) {
    auto* block = static_cast<Block*>(handle->data);
    if (status < 0) {
      // EPOLLERR: libuv has stopped watching. Whatever is wrong, the next recv() or send() says
      // what.
      block->events = 0;
      events = UV_READABLE | UV_WRITABLE;
    }
    block->callback(block->context, events);
  }
};

int PollHandle::open(uv_loop_t* loop, int fd, Callback callback, void* context) {
  close();
  auto block = std::make_unique<Block>();
  block->callback = callback;
  block->context = context;
  block->events = 0;
  if (int error = uv_poll_init_socket(loop, &block->poll, fd); error != 0) return from_libuv(error);
  block_ = block.release();
  block_->poll.data = block_;
  return 0;
}

int PollHandle::watched() const { return block_ == nullptr ? 0 : block_->events; }

void PollHandle::watch(int events) {
  // uv_poll_start() costs two epoll_ctl() even when nothing changes.
  if (block_ == nullptr || block_->events == events) return;
  block_->events = events;
  if (events == 0) {
    uv_poll_stop(&block_->poll);
  } else {
    uv_poll_start(&block_->poll, events, &Block::on_poll);
  }
}

void PollHandle::close() {
  if (block_ == nullptr) return;
  uv_close(as_handle(&block_->poll),
           [](uv_handle_t* handle) { delete static_cast<Block*>(handle->data); });
  block_ = nullptr;
}

// What libuv holds on to until the close callbacks, which a host may run long after the Loop died.
struct Loop::Handles {
  // Not a uv_async_t: with that the woken spins until who woke it has come back from its write.
  // Where both share a core, just that cannot happen meanwhile.
  uv_poll_t wake;
  Wake wake_signal;
  std::atomic<bool> woken{false};  // nobody need write until the loop has looked
  uv_timer_t timer;
  uv_prepare_t prepare;
  uv_check_t check;
  uv_idle_t idle;
  Loop* loop;  // null: it died
  std::function<void()> closed;
  int open = 0;

  static Loop& loop_of(void* data) { return *static_cast<Handles*>(data)->loop; }

  static void on_wake(uv_poll_t* handle, int, int) {
    auto* self = static_cast<Handles*>(handle->data);
    self->wake_signal.clear();
    self->woken.exchange(false);  // who finds it set still is seen by what follows
    if (auto& on_wake = self->loop->on_wake_) on_wake();
  }

  // libuv runs the close callbacks of one turn last come, first served. So the idle handle waits
  // for the turn after: by then everything that was closed before close() has been let go.
  static void on_close(uv_handle_t* handle) {
    auto* self = static_cast<Handles*>(handle->data);
    if (--self->open == 1) {
      uv_close(as_handle(&self->idle), &on_close);
    } else if (self->open == 0) {
      if (self->loop != nullptr) self->loop->closing_ = nullptr;
      const std::function<void()> closed = std::move(self->closed);
      delete self;
      if (closed) closed();
    }
  }
};

Loop::Loop(uv_loop_t* host) : uv_(host == nullptr ? &own_ : host) {
  reserve_standard_descriptors();
  if (host == nullptr) status_ = check_descriptors_for_loop();
  if (host == nullptr && status_ == 0) status_ = from_libuv(uv_loop_init(&own_));
  if (status_ != 0) return;
  protect_host_program();
  status_ = open();
  if (status_ != 0 && host == nullptr) uv_loop_close(&own_);
}

int Loop::open() {
  auto handles = std::make_unique<Handles>();
  const int wake_fd = handles->wake_signal.descriptor();
  if (wake_fd < 0) return wake_fd;
  if (const int status = uv_poll_init_socket(uv_, &handles->wake, wake_fd); status != 0)
    return from_libuv(status);
  uv_timer_init(uv_, &handles->timer);
  uv_prepare_init(uv_, &handles->prepare);
  uv_check_init(uv_, &handles->check);
  uv_idle_init(uv_, &handles->idle);
  handles->loop = this;
  handles->wake.data = handles->timer.data = handles->prepare.data = handles->check.data =
      handles->idle.data = handles.get();
  uv_poll_start(&handles->wake, UV_READABLE, &Handles::on_wake);
  handles_ = handles.release();
  return 0;
}

void Loop::close(std::function<void()> closed) {
  if (closing_ != nullptr) closing_->closed = std::move(closed);
  if (handles_ == nullptr) return;
  {
    const std::lock_guard lock(wake_mutex_);
    closing_ = std::exchange(handles_, nullptr);
  }
  closing_->closed = std::move(closed);
  closing_->open = 5;
  uv_handle_t* first[] = {as_handle(&closing_->wake), as_handle(&closing_->timer),
                          as_handle(&closing_->prepare), as_handle(&closing_->check)};
  for (uv_handle_t* handle : first) uv_close(handle, &Handles::on_close);
}

Loop::~Loop() {
  if (status_ != 0) return;
  if (handles_ != nullptr) close(nullptr);
  if (uv_ == &own_) {
    do {
      uv_run(uv_, UV_RUN_DEFAULT);  // the close callbacks, ours and those of handles closed before
    } while (uv_loop_close(uv_) == UV_EBUSY);
  } else if (closing_ != nullptr) {
    closing_->loop = nullptr;
  }
}

void Loop::set_phases(std::function<void()> before_poll, std::function<void()> after_poll) {
  before_poll_ = std::move(before_poll);
  after_poll_ = std::move(after_poll);
  if (before_poll_) {
    uv_prepare_start(&handles_->prepare,
                     [](uv_prepare_t* handle) { Handles::loop_of(handle->data).before_poll_(); });
  } else {
    uv_prepare_stop(&handles_->prepare);
  }
  if (after_poll_) {
    uv_check_start(&handles_->check,
                   [](uv_check_t* handle) { Handles::loop_of(handle->data).after_poll_(); });
  } else {
    uv_check_stop(&handles_->check);
  }
}

void Loop::set_wake(std::function<void()> on_wake) { on_wake_ = std::move(on_wake); }
void Loop::set_timer(std::function<void()> on_timer) { on_timer_ = std::move(on_timer); }

void Loop::arm_timer(int64_t delay_ms) {
  if (handles_ == nullptr) return;
  if (delay_ms < 0) {
    uv_timer_stop(&handles_->timer);
    return;
  }
  // libuv counts from the time it cached at the start of the turn, which may be long ago.
  uv_update_time(uv_);
  uv_timer_start(
      &handles_->timer,
      [](uv_timer_t* handle) {
        if (auto& on_timer = Handles::loop_of(handle->data).on_timer_) on_timer();
      },
      static_cast<uint64_t>(delay_ms), 0);
}

void Loop::do_not_sleep(bool busy) {
  if (handles_ == nullptr) return;
  // An active idle handle makes libuv poll with a timeout of zero; asked after the prepare phase.
  if (busy) {
    uv_idle_start(&handles_->idle, [](uv_idle_t*) {});
  } else {
    uv_idle_stop(&handles_->idle);
  }
}

void Loop::run() { uv_run(uv_, UV_RUN_DEFAULT); }
void Loop::stop() { uv_stop(uv_); }
void Loop::turn() { uv_run(uv_, UV_RUN_NOWAIT); }
int Loop::backend_fd() const { return uv_backend_fd(uv_); }
bool Loop::must_turn() const { return backend_timeout(uv_) == 0; }

int64_t Loop::timeout_ms() const {
  uv_update_time(uv_);  // as in arm_timer()
  return backend_timeout(uv_);
}

void Loop::wake() {
  const std::lock_guard lock(wake_mutex_);
  if (handles_ != nullptr && !handles_->woken.exchange(true)) handles_->wake_signal.set();
}

}  // namespace pipit::net
