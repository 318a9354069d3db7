// Transfer: the base of a put, an erase and a get. It runs the steps of the Content on the right thread, and reports the
// result once.
//
// After start() everything runs on the client's home. A timer owns the transfer until it has ended. While a step runs, the
// home thread does not touch the Content.
//
// Its requests have no individual timeouts, because on a slow link one may queue behind others for
// a long time. The timer fails a request if, for a whole timeout, no earlier request was answered
// and no bytes were transferred.
#pragma once
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "pipit/cancellation.h"
#include "pipit/object_store.h"
#include "server/client/object_store/content.h"
#include "server/client/object_store/store_state.h"

namespace pipit {

// The latest message on an object's metadata subject.
struct StoredDescription {
  uint64_t revision = 0;           // 0: there is no message
  std::optional<ObjectInfo> info;  // nullopt: no message, or invalid metadata

  // Errc::not_found, also for a deleted object; Errc::io if the message describes no object.
  Result<ObjectInfo> object(const char* where) &&;
};
// [any thread]
Result<void> find_description(ObjectStoreState& store, const StoreLayout& layout,
                              std::string_view name, std::chrono::milliseconds timeout,
                              std::function<void(Result<StoredDescription>)> then,
                              const char* where);

class Transfer : public std::enable_shared_from_this<Transfer> {
 public:
  using OnDone = std::function<void(Result<ObjectInfo>)>;
  struct Order {
    std::shared_ptr<ObjectStoreState> store;
    std::string name;
    std::shared_ptr<Content> content;
    const char* where;
  };

  virtual ~Transfer() = default;
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  // [any thread] Call one of these, once. After an error of start(), `on_done` is not called.
  Result<void> start(OnDone on_done);
  // Runs the steps on this thread. None runs after the return.
  Result<ObjectInfo> start_and_wait();

 protected:
  explicit Transfer(Order order);

  // [any thread] Validates the arguments before the first request.
  virtual Result<void> check() { return {}; }
  // Receives the object's metadata, at the start and after each describe().
  virtual void described(Result<StoredDescription> found) = 0;
  // Not called after finish().
  virtual void step_done(Result<void> result) = 0;

  // Calls `send(timeout, callback)`, which sends a request, and later `then` with its result. Once the transfer is
  // cancelled or the server stops, it returns an error instead, unless `winding_up_` is set.
  template <class Self, class T, class Send>
  Result<void> request(void (Self::*then)(Result<T>), const Send& send) {
    std::unique_lock<std::recursive_mutex> until_sent;
    if (cancellation_ != nullptr) until_sent = cancellation_->hold();
    if (!winding_up_) PIPIT_TRY(check_wanted());
    const uint64_t number = ++requests_sent_;
    const auto forget = std::make_shared<Cancellation>();
    const Cancellation::Scope scope(forget.get());
    PIPIT_TRY(send(kNoTimeout, [self = shared_from_this(), number, then](Result<T> result) {
      const Cancellation::Scope none(nullptr);
      self->answered(number);
      (static_cast<Self&>(*self).*then)(std::move(result));
    }));
    await_answer(number, forget,
                 [self = static_cast<Self*>(this), then](const Error& why) { (self->*then)(why); });
    return {};
  }
  // Starts a timeout as for a request: calls `fail` unless answered() gets the returned number in time.
  uint64_t expect_message(std::function<void(const Error&)> fail);
  void answered(uint64_t number);
  // Fails if the transfer was cancelled or the client is closed.
  Result<void> check_wanted() const;
  // Requests the metadata of the object `name_` in the store `layout_`.
  void describe();
  // Runs a step of the Content. Only one may run at a time.
  void run(Content::Step step);
  bool is_running() const { return running_; }
  // If `error` says that a queue is full, calls `again` a little later and returns true. It gives up when nothing has
  // advanced for the timeout.
  bool retries(const Error& error, std::function<void()> again);
  // The same for any error, after `delay`.
  bool retries_after(std::chrono::milliseconds delay, std::function<void()> again);
  void advanced() { stalled_since_.reset(); }
  // Waits for a running step, completes or releases the Content, and reports the result.
  void finish(Result<ObjectInfo> result);
  bool is_finished() const { return result_.has_value(); }

  // A callback that keeps this transfer alive, and calls one of its member functions.
  template <class Self, class... Arguments>
  std::function<void(Arguments...)> callback(void (Self::*member)(Arguments...)) {
    return [self = shared_from_this(), member](Arguments... arguments) {
      (static_cast<Self&>(*self).*member)(std::move(arguments)...);
    };
  }

  const std::shared_ptr<ObjectStoreState> store_;
  const std::shared_ptr<Content> content_;
  const char* const where_;
  // The store and the object's name. A download changes both when it follows a link.
  StoreLayout layout_;
  std::string name_;
  bool winding_up_ = false;  // the remaining requests only clean up

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds kNoTimeout = std::chrono::milliseconds::max();

  struct OpenRequest {
    std::shared_ptr<Cancellation> forget;
    std::function<void(const Error&)> fail;
    Clock::time_point since;
    uint64_t flow;           // flow() when it was sent, or an earlier one was answered
    bool overtaken = false;  // a later request was answered, so the link is not delaying this one
    bool is_late = false;
  };
  // Shared with the thread that runs a step, which must not own the transfer.
  struct Handover {
    std::atomic<bool> done{false};
    Result<void> result;             // written before `done`
    std::atomic<uint64_t> ticks{0};  // shows a waiting thread that the server runs
    // For start_and_wait(), under the mutex of the link:
    bool caller_waits = false;
    std::function<void()> task;
    std::optional<Result<ObjectInfo>> outcome;
  };

  // Counts the bytes transferred between this client and the store that may delay a request.
  uint64_t flow() const;
  void await_answer(uint64_t number, std::shared_ptr<Cancellation> forget,
                    std::function<void(const Error&)> fail);
  void fail_late_requests();
  void begin(Result<void> posted);
  void receive_description(Result<StoredDescription> found);
  // False: the client is closed.
  bool call_later(std::chrono::milliseconds delay, std::function<void()> call);
  void tick();
  void check_step();
  void close_content();
  void report_result();

  const bool writes_file_;
  const std::shared_ptr<Handover> handover_;
  std::shared_ptr<Cancellation> cancellation_;  // of the program's call; may be null
  std::map<uint64_t, OpenRequest> open_requests_;
  uint64_t requests_sent_ = 0, last_flow_ = 0;
  OnDone on_done_;
  OnProgress on_progress_;  // only if the steps run on a file thread
  std::optional<Result<ObjectInfo>> result_;
  std::optional<std::chrono::steady_clock::time_point> stalled_since_;
  bool has_caller_ = false;  // start_and_wait() was used
  bool of_handler_ = false;  // ClientLink::in_handler at its start
  bool running_ = false, closing_ = false;
};

// A put. Uses PutOptions::on_progress, too.
std::shared_ptr<Transfer> make_upload(Transfer::Order order, const PutOptions& options);
// Stores the description of a deleted object in the same way.
std::shared_ptr<Transfer> make_erasure(Transfer::Order order);
std::shared_ptr<Transfer> make_download(Transfer::Order order, const GetOptions& options);

}  // namespace pipit
