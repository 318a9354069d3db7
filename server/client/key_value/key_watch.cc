#include "server/client/key_value/key_watch.h"

#include <algorithm>
#include <memory>
#include <unordered_set>
#include <utility>

#include "protocol/subject.h"
#include "server/buffers/content_hash.h"
#include "server/client/cancellable.h"
#include "server/client/jetstream_calls.h"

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

ConsumerConfig KeyWatch::consumer(bool takes_filters) const {
  ConsumerConfig config;
  config.headers_only = options_.without_values;
  config.deliver = options_.history ? DeliverFrom::all : DeliverFrom::last_per_subject;
  if (options_.updates_only) config.deliver = DeliverFrom::now;
  if (options_.from_revision > 0) {
    config.deliver = DeliverFrom::sequence;
    config.start_seq = options_.from_revision;
  }
  for (const std::string& key : options_.keys) config.filter_subjects.push_back(prefix_ + key);
  if (options_.keys.empty() || (options_.keys.size() > 1 && !takes_filters))
    config.filter_subjects = {prefix_ + '>'};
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
  if (options_.ignore_deletes && entry_.operation != KeyOperation::put) return;
  if (options_.keys.size() < 2 || is_watched(entry_.key)) on_entry_(entry_);
}

bool KeyWatch::is_watched(std::string_view key) const {
  return std::ranges::any_of(
      options_.keys, [key](const std::string& pattern) { return proto::matches(pattern, key); });
}

// A value that is replaced before the watch reads it is never delivered. The watch is current only
// after it has received that key's newer entry.
void KeyWatch::taken() {
  if (current_) return;
  const bool has_passed_beginning =
      entry_.revision >= beginning_.last_seq && told_ <= told_first_ + 1;
  const bool has_all =
      is_resumed_ ? has_passed_beginning && !lacks_keys() : told_first_ == beginning_.pending;
  if (has_all || is_outrun())
    become_current();
  else if (entry_.pending == 0)
    reached_end();
}

// The server's end-of-data status may predate the newest values. A missing key may also have
// expired, so the watch gives up after several attempts without a new key.
bool KeyWatch::reached_end() {
  constexpr int kMostVainTries = 4;
  if (!current_ && lacks_keys()) {
    const bool has_more = keys_.size() > std::exchange(keys_at_end_, keys_.size());
    if (has_more || ++vain_tries_ < kMostVainTries) return false;
  }
  become_current();
  return true;
}

// If writers are faster than the program, the watch never reaches the end. It then counts as
// current once it has seen as many keys as the bucket had initially.
bool KeyWatch::is_outrun() {
  if (told_ < count_keys_at_) return false;
  count_keys_at_ = told_ + told_ / 2;
  return !lacks_keys();
}

bool KeyWatch::lacks_keys() {
  if (options_.history || options_.from_revision > 0) return false;
  std::ranges::sort(keys_);
  keys_.erase(std::unique(keys_.begin(), keys_.end()), keys_.end());
  return keys_.size() < beginning_.pending;
}

void KeyWatch::become_current() {
  if (std::exchange(current_, true)) return;
  keys_ = std::vector<uint64_t>();  // `= {}` would keep the capacity
  if (options_.on_current) options_.on_current();
}

namespace {

// One call of read_entries(). After begin() its timer keeps it alive.
class EntryList : public std::enable_shared_from_this<EntryList> {
 public:
  EntryList(ClientLink& link, std::chrono::milliseconds timeout, KeyValue::OnEntries then,
            const char* where);

  // Sets on_current and on_end, and returns the callback for the entries.
  KeyValue::OnEntry listen(WatchOptions& options);
  void begin(Result<Subscription> watch);

 private:
  void expect_more();
  void end(Result<void> result);

  ClientLink& link_;
  const std::chrono::milliseconds timeout_;
  const uint64_t timer_;
  KeyValue::OnEntries then_;
  const char* const where_;
  Subscription watch_;
  std::vector<KeyValueEntry> entries_;
};

EntryList::EntryList(ClientLink& link, std::chrono::milliseconds timeout, KeyValue::OnEntries then,
                     const char* where)
    : link_(link),
      timeout_(timeout),
      timer_(link.next_number()),
      then_(std::move(then)),
      where_(where) {}

KeyValue::OnEntry EntryList::listen(WatchOptions& options) {
  const auto weak = weak_from_this();
  on_cancel_at_home(link_, [weak] {
    if (const auto self = weak.lock()) self->end(Cancellation::error(self->where_));
  });
  options.on_current = [weak] {
    if (const auto self = weak.lock()) self->end({});
  };
  options.on_end = [weak](const Error& error) {
    if (const auto self = weak.lock()) self->end(error);
  };
  return [weak](const KeyValueEntry& entry) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->entries_.push_back(entry);
    self->link_.note_progress();
  };
}

void EntryList::begin(Result<Subscription> watch) {
  if (!watch.ok()) return end(watch.take_error());
  if (!then_) return;  // it was cancelled
  watch_ = std::move(watch).value();
  expect_more();
}

void EntryList::expect_more() {
  auto waits = link_.start_timer(
      timer_, timeout_,
      [self = shared_from_this(), before = entries_.size()](const Error& over) {
        if (over.code != Errc::timeout || self->entries_.size() == before) return self->end(over);
        self->expect_more();
      },
      where_);
  if (!waits.ok()) end(std::move(waits));
}

void EntryList::end(Result<void> result) {
  const auto then = std::exchange(then_, nullptr);
  if (!then) return;
  link_.cancel_timer(timer_);
  watch_.close();
  if (result.ok()) return then(std::move(entries_));
  Error error = result.take_error();
  error.where = where_;
  then(std::move(error));
}

}  // namespace

Consumption::Order order_of_watch(const JsApi& api, const std::string& stream,
                                  const std::string& prefix, WatchOptions options,
                                  KeyValue::OnEntry on_entry) {
  const auto watch = std::make_shared<KeyWatch>(prefix, std::move(options), std::move(on_entry));
  Consumption::Order order{api};
  order.stream = stream;
  order.ordered = watch->consumer(!api.is_before_2_10());
  order.on_resume = [watch] { watch->resume(); };
  order.on_end = watch->on_end();
  order.on_message = [watch](const MessageView& message) { watch->receive(message); };
  order.on_begin = [watch](const Consumption::Beginning& beginning) { watch->begin(beginning); };
  order.on_taken = [watch] { watch->taken(); };
  order.on_read = [watch] { return watch->reached_end(); };
  return order;
}

Result<void> read_entries(const JsApi& api, const std::string& stream, const std::string& prefix,
                          std::chrono::milliseconds timeout, WatchOptions options,
                          KeyValue::OnEntries then, const char* where) {
  if (!then) return Error{Errc::invalid_argument, 0, where, "the callback is null"};
  const auto list = std::make_shared<EntryList>(api.link(), timeout, std::move(then), where);
  KeyValue::OnEntry on_entry = list->listen(options);
  Consumption::Order order =
      order_of_watch(api, stream, prefix, std::move(options), std::move(on_entry));
  order.of_call = true;
  return Consumption::begin_then(
      api.link(), std::move(order), timeout,
      [list](Result<Subscription> watch) { list->begin(std::move(watch)); }, where);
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
  // The keys are copied instead of moved, because `seen` refers to them.
  for (auto entry = last.rbegin(); entry != last.rend(); ++entry) keys.push_back((*entry)->key);
  return keys;
}

}  // namespace pipit
