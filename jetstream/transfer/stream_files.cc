#include "jetstream/transfer/stream_files.h"

#include <simdjson.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "jetstream/archive/consumer_file.h"
#include "jetstream/archive/stream_index.h"
#include "jetstream/config/consumer_config_json.h"

namespace pipit::js {
namespace {

// Returns the N of "msgs/N.blk", or nothing for another name.
std::optional<uint32_t> number_in_name(std::string_view name, std::string_view end) {
  constexpr std::string_view kFolder = "msgs/";
  if (!name.starts_with(kFolder) || !name.ends_with(end)) return {};
  name.remove_prefix(kFolder.size());
  name.remove_suffix(std::min(end.size(), name.size()));
  uint32_t number = 0;
  const auto [behind, status] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (name.empty() || status != std::errc() || behind != name.data() + name.size()) return {};
  return number;
}

DeliveryState::Values values_of(const archive::ConsumerFile& file) {
  DeliveryState::Values values;
  values.delivered = {file.delivered.consumer, file.delivered.stream};
  values.ack_floor = {file.ack_floor.consumer, file.ack_floor.stream};
  for (const auto& each : file.pending)
    values.pending[each.place.stream] = {each.place.consumer, each.at_ns};
  for (const auto& each : file.redelivered) values.redelivered[each.stream] = each.consumer;
  return values;
}

// Returns the position of a consumer that has never stored its state.
uint64_t before_first(const ConsumerConfig& consumer, uint64_t last_seq) {
  switch (consumer.deliver_policy) {
    case DeliverPolicy::by_start_sequence:
      return std::max<uint64_t>(consumer.opt_start_seq, 1) - 1;
    case DeliverPolicy::newest:
      return last_seq;
    case DeliverPolicy::last:
      return std::max<uint64_t>(last_seq, 1) - 1;
    default:
      return 0;
  }
}

}  // namespace

// nats-server puts the configuration's fields at the top level, whereas Pipit nests them in an
// object.
std::optional<ArchivedConsumer> read_consumer_definition(std::string_view text) {
  simdjson::dom::parser parser;
  simdjson::dom::object object;
  std::string_view created;
  if (parser.parse(text.data(), text.size()).get(object) != simdjson::SUCCESS) return {};
  if (object.at_key("Created").get(created) != simdjson::SUCCESS) created = {};
  std::string wrapped;
  proto::JsonWriter json(wrapped);
  json.begin_object();
  if (!created.empty()) json.field("created", created);
  json.key("config");
  wrapped += text;
  wrapped += '}';
  auto stored = read_stored_consumer(wrapped);
  if (!stored) return {};
  return ArchivedConsumer{std::move(stored->config), stored->created.unix_ns(), {}};
}

Result<void> StreamFiles::take(std::string_view name, std::string content) {
  constexpr std::string_view kConsumerFiles = "obs/";
  if (const auto block = number_in_name(name, ".blk"))
    return take_block(*block, std::move(content));
  if (const auto index = number_in_name(name, ".idx")) return take_block_index(*index, content);
  if (name == "msgs/index.db") return take_index(content);
  if (!name.starts_with(kConsumerFiles)) return {};
  name.remove_prefix(kConsumerFiles.size());
  const size_t slash = name.find('/');
  if (slash == name.npos) return {};
  const std::string consumer(name.substr(0, slash));
  const std::string_view file = name.substr(slash + 1);
  if (file == "meta.inf")
    consumers_[consumer].definition = std::move(content);
  else if (file == "o.dat")
    consumers_[consumer].state = std::move(content);
  return {};
}

Result<void> StreamFiles::take_block(uint32_t number, std::string block) {
  // A damaged chunk leaves a gap, so the record that spans it is found as damaged, too.
  if (auto plain = archive::decompress_block(block); !plain && damage_ == Damage::refuse)
    return plain;
  block_ = number;
  block_first_ = last_ + 1;
  archive::BlockReader reader(block, stream_, number);
  for (archive::BlockRecord record;;) {
    const auto more = reader.next(record);
    if (more && !more.value()) return {};
    if (more) {
      PIPIT_TRY(take_record(record));
      continue;
    }
    if (damage_ == Damage::refuse) return more.error();
    in_gap_ = true;
    if (!reader.skip_damage()) return {};
  }
}

// The next record in the order of sequences is `next`.
void StreamFiles::pass_gap(uint64_t next) {
  if (next <= seen_) return;
  if (std::exchange(in_gap_, false) && next > seen_ + 1) damaged_.push_back({seen_ + 1, next - 1});
  seen_ = next;
}

void StreamFiles::reach(uint64_t seq, int64_t ts_ns) {
  if (seq < reaches_) return;
  reaches_ = seq;
  if (ts_ns > 0) last_ts_ns_ = ts_ns;
}

Result<void> StreamFiles::take_record(const archive::BlockRecord& record) {
  using RecordKind = archive::BlockRecord::Kind;
  reach(record.seq, record.ts_ns);
  if (record.kind == RecordKind::deletion) return remove({record.seq, record.seq});
  pass_gap(record.seq);
  // A rewritten block may repeat earlier messages.
  if (record.kind == RecordKind::hole || record.seq <= last_) return {};
  last_ = record.seq;
  const ArchivedMessage message{record.seq, record.ts_ns, record.subject, record.headers,
                                record.payload};
  to_.found(message);
  while (!early_.empty() && early_.front().last < record.seq) early_.pop_front();
  if (!early_.empty() && early_.front().first <= record.seq) return {};
  ++messages_;
  return to_.message(message);
}

// An index may precede or follow its block.
Result<void> StreamFiles::take_block_index(uint32_t number, std::string_view bytes) {
  const auto index = archive::read_block_index(bytes);
  if (!index) return {};  // the block alone is sufficient
  reach(index.value().last_seq, index.value().last_ts_ns);
  // The index does not list messages deleted at the front of a block.
  const uint64_t first = number == block_ ? block_first_ : last_ + 1;
  if (first < index.value().first_seq) PIPIT_TRY(remove({first, index.value().first_seq - 1}));
  for (const auto& [from, through] : index.value().deleted) PIPIT_TRY(remove({from, through}));
  return {};
}

// The index may be older than the last blocks, but its deletions remain valid.
Result<void> StreamFiles::take_index(std::string_view bytes) {
  const auto blocks = archive::read_stream_index(bytes, stream_);
  if (!blocks) return {};
  uint64_t before = 0;  // of the previous block
  for (const archive::BlockIndex& block : blocks.value()) {
    if (before + 1 < block.first_seq) PIPIT_TRY(remove({before + 1, block.first_seq - 1}));
    for (const auto& [from, through] : block.deleted) PIPIT_TRY(remove({from, through}));
    before = std::max(before, block.last_seq);
    reach(before, block.last_ts_ns);
  }
  return {};
}

Result<void> StreamFiles::remove(store::SequenceRange range) {
  if (range.last > last_) {
    const store::SequenceRange early{std::max(range.first, last_ + 1), range.last};
    if (!early_.empty() && early_.back().last + 1 == early.first)
      early_.back().last = early.last;
    else if (early_.empty() || early_.back().last < early.first)
      early_.push_back(early);
  }
  if (removals_.last + 1 != range.first || removals_.first > removals_.last) {
    PIPIT_TRY(flush_removals());
    removals_ = range;
  }
  removals_.last = range.last;
  return {};
}

Result<void> StreamFiles::flush_removals() {
  const auto range = std::exchange(removals_, {1, 0});
  return range.first > range.last ? Result<void>() : to_.removed(range);
}

Result<void> StreamFiles::emit(const std::string& name, const ConsumerFiles& files) {
  const auto damaged = [&](const std::string& text) -> Result<void> {
    if (damage_ == Damage::refuse) return archive::archive_fault(text);
    damaged_consumers_.push_back(text);
    return {};
  };
  auto consumer = read_consumer_definition(files.definition);
  if (!consumer || consumer->config.name != name)
    return damaged("consumer " + name + " cannot be read");
  // A kill may leave the file of the state empty. nats-server then skips no message.
  const uint64_t before = before_first(consumer->config, files.state ? 0 : reaches_);
  consumer->state.delivered = consumer->state.ack_floor = {0, before};
  if (files.state && !files.state->empty()) {
    const auto state = archive::read_consumer_file(*files.state);
    if (state)
      consumer->state = values_of(state.value());
    else
      PIPIT_TRY(damaged("the position of consumer " + name + " cannot be read, so it starts over"));
  }
  return to_.consumer(std::move(*consumer));
}

Result<void> StreamFiles::end() {
  PIPIT_TRY(flush_removals());
  if (in_gap_) pass_gap(reaches_ + 1);
  to_.ended(reaches_, last_ts_ns_);
  PIPIT_TRY(to_.reaches(reaches_));
  for (const auto& [name, files] : consumers_) PIPIT_TRY(emit(name, files));
  return {};
}

}  // namespace pipit::js
