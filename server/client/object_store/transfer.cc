#include "server/client/object_store/transfer.h"

#include <utility>

#include "server/client/jetstream_calls.h"
#include "server/client/js_api/stream_records.h"

namespace pipit {
namespace {

constexpr std::chrono::milliseconds kTransferTick{100}, kTransferRetry{2}, kAtOnce{0};

}  // namespace

Result<ObjectInfo> StoredDescription::object(const char* where) && {
  if (info && !info->deleted) return std::move(*info);
  if (info || revision == 0)
    return Error{Errc::not_found, 0, where, "there is no such object", 404, kNoMessageFound};
  Error error = damaged_object("its description cannot be read");
  error.where = where;
  return error;
}

Result<void> find_description(ObjectStoreState& store, const StoreLayout& layout,
                              std::string_view name,
                              std::function<void(Result<StoredDescription>)> then,
                              const char* where) {
  if (!then) return Error{Errc::invalid_argument, 0, where, "no callback"};
  PIPIT_TRY(check_object_name(name, where));
  // The answer to a direct get may come from a mirror that is behind.
  return read_from_stream(
      store.js, layout.stream, 0, layout.description_subject(name), FirstGet::api, store.timeout,
      [then = std::move(then)](Result<StoredMessage> read) {
        if (!read.ok() && read.error().api_error != kNoMessageFound) return then(read.take_error());
        if (!read.ok()) return then(StoredDescription());
        const StoredMessage& message = read.value();
        then(StoredDescription{message.seq,
                               read_description(message.payload, message.seq, message.time)});
      },
      where);
}

Transfer::Transfer(Order order)
    : store_(std::move(order.store)),
      content_(std::move(order.content)),
      where_(order.where),
      layout_(store_->layout),
      name_(std::move(order.name)),
      writes_file_(content_->on_complete != nullptr),
      handover_(std::make_shared<Handover>()) {}

Result<void> Transfer::start(OnDone on_done) {
  const char* const fault = on_done ? content_->fault : "no callback";
  if (fault != nullptr) return Error{Errc::invalid_argument, 0, where_, fault};
  PIPIT_TRY(check());
  on_done_ = std::move(on_done);
  if (content_->is_file && !has_caller_) on_progress_.swap(content_->on_progress);
  return find_description(*store_, layout_, name_, callback(&Transfer::receive_description),
                          where_);
}

Result<ObjectInfo> Transfer::start_and_wait() {
  ClientLink& link = store_->link;
  Handover& shared = *handover_;
  PIPIT_TRY(link.may_wait(where_));
  has_caller_ = shared.caller_waits = true;
  PIPIT_TRY(start([&link, &shared](Result<ObjectInfo> result) {
    link.tell([&] { shared.outcome.emplace(std::move(result)); });
  }));
  std::optional<Result<ObjectInfo>> outcome;
  const auto run_task = [&](bool goes_on) {
    std::function<void()> task;
    link.tell([&] {
      shared.caller_waits = goes_on;
      task.swap(shared.task);
      if (shared.outcome) outcome.swap(shared.outcome);
    });
    if (task) task();
  };
  while (!outcome) {
    const uint64_t ticks = shared.ticks.load(std::memory_order_relaxed);
    auto waited = link.wait(
        store_->timeout + 2 * kTransferTick, [&] { return shared.task || shared.outcome; }, where_);
    // While the server runs, each request ends by its own timeout.
    if (waited.ok())
      run_task(true);
    else if (link.closed() || ticks == shared.ticks.load(std::memory_order_relaxed))
      outcome.emplace(waited.take_error());
  }
  (void)content_->release();
  run_task(false);
  return std::move(*outcome);
}

void Transfer::describe() {
  auto asked =
      find_description(*store_, layout_, name_, callback(&Transfer::receive_description), where_);
  if (!asked.ok()) receive_description(asked.take_error());
}

void Transfer::receive_description(Result<StoredDescription> found) {
  if (!std::exchange(ticking_, true)) tick();
  if (is_finished()) return;
  if (!found.ok() && retries(found.error(), callback(&Transfer::describe))) return;
  advanced();
  described(std::move(found));
}

bool Transfer::call_later(std::chrono::milliseconds delay, std::function<void()> call) {
  ClientLink& link = store_->link;
  return link
      .start_timer(
          link.next_number(), delay, [call = std::move(call)](const Error&) { call(); }, where_)
      .ok();
}

// Also finds a step whose thread could not report its end, because the client's queue was full.
void Transfer::tick() {
  handover_->ticks.fetch_add(1, std::memory_order_relaxed);
  check_step();
  if (!on_done_ || call_later(kTransferTick, callback(&Transfer::tick))) return;
  if (!is_finished() || result_->ok())
    result_.emplace(Error{Errc::closed, 0, where_, "the client is closed"});
  report_result();
}

void Transfer::run(Content::Step step) {
  running_ = true;
  ClientLink& link = store_->link;
  const std::function<void()> task = [step, content = content_, handover = handover_, &link,
                                      self = weak_from_this(), where = where_] {
    handover->result = (*content.*step)();
    handover->done.store(true, std::memory_order_release);
    (void)link.post(
        [self](const Result<void>&) {
          if (const auto transfer = self.lock()) transfer->check_step();
        },
        where, kAtOnce);
  };
  bool handed_over = false;
  if (has_caller_) {
    link.tell([&] {
      handed_over = handover_->caller_waits;
      if (handed_over) handover_->task = task;
    });
  } else if (content_->is_file) {
    handed_over = store_->file_threads.try_post(task);
    if (!handed_over && !closing_) {
      running_ = false;
      return step_done(Error{Errc::exhausted, 0, where_, "the system has no thread for the file"});
    }
  }
  if (handed_over) return;
  // In a turn of its own, so that other clients run between the chunks.
  call_later(kAtOnce, [task, &link] {
    if (!link.closed()) task();
  });
}

void Transfer::check_step() {
  if (!handover_->done.exchange(false, std::memory_order_acquire)) return;
  running_ = false;
  Result<void> result = std::move(handover_->result);
  if (!on_done_) return;
  if (closing_) {
    if (!result.ok()) result_.emplace(result.take_error());
    return report_result();
  }
  if (is_finished()) return close_content();
  if (result.ok() && !store_->link.closed()) result = content_->report(on_progress_);
  advanced();
  step_done(std::move(result));
}

bool Transfer::retries(const Error& error, std::function<void()> again) {
  return error.code == Errc::slow_consumer && retries_after(kTransferRetry, std::move(again));
}

bool Transfer::retries_after(std::chrono::milliseconds delay, std::function<void()> again) {
  const auto now = std::chrono::steady_clock::now();
  if (!stalled_since_) stalled_since_ = now;
  return now - *stalled_since_ < store_->timeout && call_later(delay, std::move(again));
}

void Transfer::finish(Result<ObjectInfo> result) {
  if (is_finished()) return;
  result_.emplace(std::move(result));
  if (!running_) close_content();
}

// For a file that was written this takes long: it is synced, or removed.
void Transfer::close_content() {
  closing_ = true;
  if (!writes_file_) return report_result();
  run(result_->ok() ? &Content::complete : &Content::release);
}

void Transfer::report_result() {
  const OnDone on_done = std::exchange(on_done_, nullptr);
  on_progress_ = nullptr;
  if (!has_caller_ && !running_) (void)content_->release();
  if (!running_) std::string().swap(content_->chunk);
  if (!on_done || store_->link.close_asked()) return;
  if (result_->ok()) return on_done(std::move(*result_));
  Error error = result_->error();
  error.where = where_;
  on_done(std::move(error));
}

}  // namespace pipit
