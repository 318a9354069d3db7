#include "server/client/streams/key_watch.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_set>
#include <utility>

#include "server/buffers/content_hash.h"
#include "server/client/jetstream_calls.h"
#include "transport/platform/clock.h"

namespace pipit {
namespace {

KeyOperation operation_of(std::string_view headers) {
  if (headers.empty()) return KeyOperation::put;
  MessageView message;
  message.headers = headers;
  const std::string_view said = message.header(kKeyOperation).value_or("");
  if (said == "DEL") return KeyOperation::erase;
  if (said == "PURGE") return KeyOperation::purge;
  const std::string_view reason = message.header("Nats-Marker-Reason").value_or("");
  if (reason == "Remove") return KeyOperation::erase;
  return reason.empty() ? KeyOperation::put : KeyOperation::purge;
}

}  // namespace

void fill_entry(KeyValueEntry& entry, std::string_view prefix, std::string_view subject,
                std::string_view headers, std::string_view payload) {
  entry.key = subject.substr(std::min(prefix.size(), subject.size()));
  entry.value = payload;
  entry.operation = operation_of(headers);
}

KeyWatch::KeyWatch(std::string prefix, WatchOptions options, KeyValue::OnEntry on_entry)
    : prefix_(std::move(prefix)), options_(std::move(options)), on_entry_(std::move(on_entry)) {}

ConsumerConfig KeyWatch::consumer() const {
  ConsumerConfig config;
  config.durable = false;
  config.ack = AckPolicy::none;
  config.headers_only = options_.without_values;
  config.deliver = options_.history ? DeliverFrom::all : DeliverFrom::last_per_subject;
  if (options_.updates_only) {
    // The consumer is made a little later. What is written until then is new as well.
    config.deliver = DeliverFrom::time;
    config.start_time = StoredTime(std::chrono::nanoseconds(net::unix_clock_ns()));
  }
  if (options_.from_revision > 0) {
    config.deliver = DeliverFrom::sequence;
    config.start_seq = options_.from_revision;
  }
  for (const std::string& key : options_.keys) config.filter_subjects.push_back(prefix_ + key);
  if (options_.keys.empty()) config.filter_subjects.push_back(prefix_ + '>');
  config.more = "\"mem_storage\":true,\"num_replicas\":1";
  return config;
}

void KeyWatch::begin(const Consumption::Beginning& beginning) {
  beginning_ = beginning;
  constexpr uint64_t kAtLeast = 1000;
  count_keys_at_ = 2 * beginning.pending + kAtLeast;
  if (beginning.pending == 0 || options_.updates_only) become_current();
}

void KeyWatch::receive(const MessageView& message) {
  const auto place = JetStream::delivery(message);
  if (!place.ok()) return;
  fill_entry(entry_, prefix_, message.subject, message.headers, message.payload);
  entry_.revision = place.value().stream_seq;
  entry_.time = place.value().time;
  entry_.pending = place.value().pending;
  if (!current_) {
    ++told_;
    if (entry_.revision <= beginning_.last_seq) ++told_first_;
    keys_.push_back(content_hash(entry_.key));
  }
  if (!options_.ignore_deletes || entry_.operation == KeyOperation::put) on_entry_(entry_);
}

// A value that is replaced before the watch has read it is gone. The key then has a later entry, and the
// program is current once it has got that one, too.
void KeyWatch::taken() {
  if (current_) return;
  if (entry_.pending == 0 || told_first_ == beginning_.pending || is_outrun()) become_current();
}

// Where others write faster than the program reads, something always follows. Then it is current when it has
// got as many keys as there were.
bool KeyWatch::is_outrun() {
  if (told_ < count_keys_at_) return false;
  count_keys_at_ = told_ + told_ / 2;
  if (options_.history || options_.from_revision > 0) return true;
  std::ranges::sort(keys_);
  keys_.erase(std::unique(keys_.begin(), keys_.end()), keys_.end());
  return keys_.size() >= beginning_.pending;
}

void KeyWatch::become_current() {
  if (std::exchange(current_, true)) return;
  keys_ = {};
  if (options_.on_current) options_.on_current();
}

Result<Subscription> read_entries(KeyValue& bucket, WatchOptions options,
                                  std::function<void()> progress,
                                  std::function<void(Result<std::vector<KeyValueEntry>>)> then) {
  struct Reading {
    std::vector<KeyValueEntry> entries;
    bool over = false;
  };
  const auto reading = std::make_shared<Reading>();
  options.on_current = [reading, then] {
    if (!std::exchange(reading->over, true)) then(std::move(reading->entries));
  };
  options.on_end = [reading, then = std::move(then)](const Error& error) {
    if (!std::exchange(reading->over, true)) then(error);
  };
  return bucket.watch(std::move(options),
                      [reading, progress = std::move(progress)](const KeyValueEntry& entry) {
                        if (reading->over) return;
                        reading->entries.push_back(entry);
                        progress();
                      });
}

Result<void> read_entries_once(KeyValue& bucket, ClientLink& link, WatchOptions options,
                               KeyValue::OnEntries then, const char* where) {
  if (!then) return Error{Errc::invalid_argument, 0, where, "no callback"};
  // The callback may run before watch() has returned on this thread. Then the watch is closed afterwards, at home
  // as well: here that would wait for the callback, which may want a lock that the caller holds.
  struct Kept {
    std::mutex mutex;
    bool over = false;
    std::weak_ptr<SubscriptionState> watch;
  };
  const auto kept = std::make_shared<Kept>();
  ClientLink* const reads = &link;  // runs the callback, so it is there
  auto watch = read_entries(
      bucket, std::move(options), [] {},
      [kept, reads, then = std::move(then), where](Result<std::vector<KeyValueEntry>> entries) {
        std::shared_ptr<SubscriptionState> state;
        {
          const std::lock_guard lock(kept->mutex);
          kept->over = true;
          state = kept->watch.lock();
        }
        if (state != nullptr) reads->close_subscription(state);
        if (entries.ok()) return then(std::move(entries));
        Error error = entries.take_error();
        error.where = where;
        then(std::move(error));
      });
  if (!watch.ok()) return watch.take_error();
  const std::weak_ptr<SubscriptionState> state = Consumption::detach(std::move(watch).value());
  {
    const std::lock_guard lock(kept->mutex);
    kept->watch = state;
    if (!kept->over) return {};
  }
  if (const auto open = state.lock())
    (void)link.call_later(
        open, std::chrono::milliseconds(0),
        [reads, state](const Result<MessageView>&) {
          if (const auto still = state.lock()) reads->close_subscription(still);
        },
        where);
  return {};
}

Result<std::vector<KeyValueEntry>> read_entries_and_wait(KeyValue& bucket, ClientLink& link,
                                                         WatchOptions options,
                                                         std::chrono::milliseconds timeout,
                                                         const char* where) {
  using Entries = Result<std::vector<KeyValueEntry>>;
  PIPIT_TRY(link.may_wait(where));
  struct Waiting {
    std::optional<Entries> got;
    std::atomic<size_t> count{0};
  };
  const auto waiting = std::make_shared<Waiting>();
  ClientLink* const waits = &link;  // runs the callbacks, so it is there
  const auto deadline = std::chrono::steady_clock::now() + timeout;  // the watch may wait, too
  const auto watch = read_entries(
      bucket, std::move(options),
      [waiting] { waiting->count.fetch_add(1, std::memory_order_relaxed); },
      [waiting, waits](Entries entries) {
        waits->tell([&] { waiting->got.emplace(std::move(entries)); });
      });
  Error error;
  if (!watch.ok()) {
    error = watch.error();
  } else {
    for (size_t before = 0;;) {
      auto waited = link.wait(
          before == 0 ? time_until(deadline) : timeout, [&] { return waiting->got.has_value(); },
          where);
      const size_t count = waiting->count.load(std::memory_order_relaxed);
      if (waited.ok()) break;
      if (waited.error().code != Errc::timeout || count == before) return waited.take_error();
      before = count;
    }
    if (waiting->got->ok()) return std::move(*waiting->got);
    error = waiting->got->take_error();
  }
  error.where = where;
  return error;
}

std::vector<std::string> keys_with_value(std::vector<KeyValueEntry> entries) {
  std::unordered_set<std::string_view> seen;
  seen.reserve(entries.size());
  std::vector<KeyValueEntry*> last;
  for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry)
    if (seen.insert(entry->key).second && entry->operation == KeyOperation::put)
      last.push_back(&*entry);
  std::vector<std::string> keys;
  keys.reserve(last.size());
  // Texts are copied, as `seen` refers to them.
  for (auto entry = last.rbegin(); entry != last.rend(); ++entry) keys.push_back((*entry)->key);
  return keys;
}

}  // namespace pipit
