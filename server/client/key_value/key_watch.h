// KeyWatch: one watch of a bucket. It makes entries from the messages of an ordered consumption, and detects
// when the program has received all entries that existed at the beginning.
//
// Runs on the client's home; only the constructor may run on another thread.
#pragma once
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/key_value.h"
#include "server/client/client_link.h"
#include "server/client/consumption.h"

namespace pipit {

inline constexpr std::string_view kKeyOperation = "KV-Operation";

// Fills `entry` from a stored message; `subject` begins with `prefix`.
void fill_entry(KeyValueEntry& entry, std::string_view prefix, std::string_view subject,
                std::string_view headers, std::string_view payload);

class KeyWatch {
 public:
  // `prefix`: the common beginning of the subjects of all keys.
  KeyWatch(std::string prefix, WatchOptions options, KeyValue::OnEntry on_entry);

  // `takes_filters`: the server supports several filters. Otherwise the watch filters the keys itself.
  ConsumerConfig consumer(bool takes_filters) const;
  const JetStream::OnEnd& on_end() const { return options_.on_end; }
  void begin(const Consumption::Beginning& beginning);
  // Called when a replacement consumer resumes after the last entry. That consumer also delivers
  // superseded values of a key.
  void resume() { is_resumed_ = !options_.history && options_.from_revision == 0; }
  void receive(const MessageView& message);
  // Called after receive(), unless the program has closed the watch in its callback.
  void taken();
  // Called when the consumer has no more messages. False: keys are missing, so it should be asked again.
  bool reached_end();

 private:
  void become_current();
  bool is_watched(std::string_view key) const;
  bool is_outrun();
  // True if fewer keys have arrived than the bucket had at the beginning.
  bool lacks_keys();

  const std::string prefix_;
  const WatchOptions options_;
  const KeyValue::OnEntry on_entry_;
  Consumption::Beginning beginning_;
  uint64_t told_ = 0;        // entries passed to the program
  uint64_t told_first_ = 0;  // those of them that existed at the beginning
  size_t keys_at_end_ = 0;   // different keys at the last reached_end()
  int vain_tries_ = 0;
  bool current_ = false;
  bool is_resumed_ = false;     // there may be more entries than Beginning::pending counted
  std::vector<uint64_t> keys_;  // hashes, one for each entry until it is current
  uint64_t count_keys_at_ = 0;
  KeyValueEntry entry_;
};

// Builds the Consumption::Order for a KeyWatch. The caller has validated the arguments.
Consumption::Order order_of_watch(const JsApi& api, const std::string& stream,
                                  const std::string& prefix, WatchOptions options,
                                  KeyValue::OnEntry on_entry);

// Calls `then` once, on the home thread, with the initial entries of a watch with these options.
// The watch is closed by then. Errc::timeout: no further entry arrived within `timeout`. Use
// wait_for() for a blocking form.
Result<void> read_entries(const JsApi& api, const std::string& stream, const std::string& prefix,
                          std::chrono::milliseconds timeout, WatchOptions options,
                          KeyValue::OnEntries then, const char* where);

// The keys that have a value after these entries, in the order of their last changes.
std::vector<std::string> keys_with_value(std::vector<KeyValueEntry> entries);

}  // namespace pipit
