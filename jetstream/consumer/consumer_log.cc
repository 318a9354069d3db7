#include "jetstream/consumer/consumer_log.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "jetstream/config/consumer_config_json.h"
#include "jetstream/store/varint.h"

namespace pipit::js {
namespace {

constexpr char kWhole = 'S', kChanges = 'N', kForgotten = 'X';
// Changes without a number, as stores of 4d561ea have them: each follows the one before it.
constexpr char kUnnumbered = 'D';
// These begin a state and changes that have the records of Jobs before those of the DeliveryState.
constexpr char kJobsVersion = 5, kJobsChanges = 'j';

void put_jobs(std::string& text, char mark, std::string_view jobs) {
  if (jobs.empty()) return;
  text += mark;
  put_text(text, jobs);
}

// Appends the records of Jobs to `jobs`, and returns what follows them.
std::string_view take_jobs(std::string_view text, char mark, std::string& jobs) {
  if (!text.starts_with(mark)) return text;
  VarintReader reader(text.substr(1));
  jobs += reader.text();
  return text.substr(text.size() - reader.left());
}

std::optional<ConsumerLog::Remembered> read_all(std::string_view text) {
  VarintReader reader(text);
  const std::string_view definition = reader.bytes(reader.number());
  const std::string_view state = text.substr(text.size() - reader.left());
  auto stored = read_stored_consumer(definition);
  if (!reader.ok() || !stored) return {};
  ConsumerLog::Remembered found{{}, 0, DeliveryState(stored->config.ack_policy, 1)};
  found.config = std::move(stored->config);
  found.created_ns = stored->created.unix_ns();
  found.proven_from = stored->proven_from;
  if (!found.state.decode(take_jobs(state, kJobsVersion, found.jobs))) return {};
  return found;
}

}  // namespace

Result<store::StreamId> ConsumerLog::open(const StreamSetup& stream) {
  if (stream.config.storage == StorageKind::memory || stream.internal == nullptr)
    return store::StreamId{0};
  store::StreamSettings settings;
  settings.async = true;  // who waits for the disk says so
  store::StreamId id = 0;
  const auto made = stream.internal->open(stream.id, kKind, std::move(settings), id);
  if (!made) return made.error();
  return id;
}

Result<store::Ticket> ConsumerLog::keep(const ConsumerSetup& consumer, const DeliveryState& state,
                                        Chain& chain, uint64_t proven_from, std::string_view jobs) {
  const std::string definition = write_stored_consumer(
      {proto::timestamp_utc(consumer.created_ns()), consumer.config(), proven_from});
  std::string text(1, kWhole);
  put_text(text, definition);
  put_jobs(text, kJobsVersion, jobs);
  text += state.encode();
  store::NewMessage message{.beyond_limits = true};
  message.subject = consumer.name();
  message.payload = text;
  message.more_comes = true;
  message.awaited = true;
  message.synced = synced_;
  message.ts_ns = date_ns_;
  message.copy = store::NewMessage::Copy::keep;
  const auto kept = store_.append(id_, message);
  if (!kept) return kept.error();
  store::SubjectFilter older;
  older.literal = consumer.name();
  if (chain.whole > 1) (void)store_.purge(id_, older, chain.whole, 0);
  chain = {kept.value().seq, 0, !jobs.empty()};
  return kept.value().ticket;
}

Result<store::Ticket> ConsumerLog::add(std::string_view name, Chain& chain,
                                       std::string_view changes, bool awaited,
                                       std::string_view jobs) {
  std::string text(1, kChanges);
  put_varint(text, chain.whole);
  put_varint(text, chain.changes + 1);
  put_jobs(text, kJobsChanges, jobs);
  text += changes;
  store::NewMessage message{.beyond_limits = true};
  message.subject = name;
  message.payload = text;
  message.more_comes = true;
  message.awaited = awaited;
  message.synced = synced_;
  message.ts_ns = date_ns_;
  const auto kept = store_.append(id_, message);
  if (!kept) return kept.error();
  ++chain.changes;
  return kept.value().ticket;
}

Result<store::Ticket> ConsumerLog::forget(std::string_view name) {
  // A deletion alone would reach the disk with the next message that somebody waits for.
  store::NewMessage message{.beyond_limits = true};
  message.subject = name;
  message.payload = std::string_view(&kForgotten, 1);
  message.more_comes = true;
  message.awaited = true;
  message.copy = store::NewMessage::Copy::drop;
  const auto kept = store_.append(id_, message);
  if (!kept) return kept.error();
  store::SubjectFilter all;
  all.literal = name;
  (void)store_.purge(id_, all, 0, 0);
  return kept.value().ticket;
}

bool ConsumerLog::may_have(std::string_view name) {
  const auto last = store_.find_last_match_now(id_, {name, {}});
  return !last || last.value() != 0;
}

std::vector<ConsumerLog::Remembered> ConsumerLog::recover(Damage* damage) {
  struct Found {
    Remembered all;
    uint64_t whole = 0, next = 1;  // sequence of that, and number of changes
  };
  std::map<std::string, Found, std::less<>> found;
  Damage seen;
  const auto take_whole = [&](const store::StoredMessage& message) {
    auto all = read_all(std::string_view(message.payload).substr(1));
    if (all && all->config.name == message.subject)
      found.insert_or_assign(message.subject, Found{std::move(*all), message.seq});
    else
      seen.fault = "the state of " + message.subject + " has an unknown form";
  };
  std::map<std::string, uint64_t, std::less<>> copied;  // sequences
  const auto copies = store_.copies(id_);
  if (!copies) {
    if (damage != nullptr) damage->unread = copies.error();
    return {};
  }
  for (const store::MessageCopy& copy : copies.value()) {
    copied[copy.message.subject] = copy.message.seq;
    if (copy.is_needed) take_whole(copy.message);
    seen.used_copies = seen.used_copies || copy.is_needed;
  }
  // The store drops a damaged record when it reads it, and makes a damaged index again.
  constexpr int kDamageMost = 1000;
  int faults = 0;
  for (uint64_t seq = 0;;) {
    const auto message = store_.next(id_, {}, seq);
    if (message.is_absent()) break;
    if (!message.is_found()) {
      const bool is_damage = message.error().code == Errc::io && message.error().sys_errno == 0;
      if (!is_damage) {
        if (damage != nullptr) damage->unread = message.error();
        return {};
      }
      if (message.is_damaged() || ++faults < kDamageMost) continue;
      seen.fault = message.error().text;
      break;
    }
    faults = 0;
    seq = message.value().seq + 1;
    const std::string_view text = message.value().payload;
    const std::string& name = message.value().subject;
    const auto one = found.find(name);
    if (one != found.end() && one->second.whole >= seq) continue;  // its copy is newer
    if (text.starts_with(kWhole)) {
      take_whole(message.value());
    } else if (text.starts_with(kForgotten)) {
      found.erase(name);
    } else if (one == found.end()) {
      continue;
    } else if (text.starts_with(kUnnumbered)) {
      (void)one->second.all.state.apply(text.substr(1));
    } else if (text.starts_with(kChanges)) {
      VarintReader reader(text.substr(1));
      if (reader.number() != one->second.whole || reader.number() != one->second.next) continue;
      ++one->second.next;
      Remembered& all = one->second.all;
      (void)all.state.apply(
          take_jobs(text.substr(text.size() - reader.left()), kJobsChanges, all.jobs));
    }
    if (const auto kept = found.find(name); kept != found.end())
      kept->second.all.written_ns = std::max(kept->second.all.written_ns, message.value().ts_ns);
  }
  std::vector<Remembered> all;
  for (auto& [name, one] : found) {
    if (const auto copy = copied.extract(name); copy.empty() || copy.mapped() != one.whole)
      if (const auto whole = store_.read(id_, one.whole); whole.is_found())
        store_.set_copy(id_, whole.value());
    one.all.whole = one.whole;
    all.push_back(std::move(one.all));
  }
  if (seen.fault.empty())
    for (const auto& [name, seq] : copied) store_.set_copy(id_, {.subject = name});
  if (damage != nullptr) *damage = std::move(seen);
  return all;
}

}  // namespace pipit::js
